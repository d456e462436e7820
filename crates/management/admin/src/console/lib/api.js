// Calls the admin API of the node that served the console.
//
// The token stays in this tab's session storage. It is sent as a header, which a page of another
// site cannot cause.

const TOKEN_KEY = "shoal-token";
const TIMEOUT_MS = 130_000;
const READ_TIMEOUT_MS = 30_000;

/** Sends `unauthorized` when the node refuses the token. */
export const events = new EventTarget();

/** A refusal of the API, with its status; that is 0 if there was no response. */
export class ApiError extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

export const hasToken = () => sessionStorage.getItem(TOKEN_KEY) !== null;

export function setToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
}

/** `path` with those of the parameters that have a value. */
export function withQuery(path, parameters = {}) {
  const given = Object.entries(parameters).filter(([, value]) => (value ?? "") !== "");
  return given.length > 0 ? `${path}?${new URLSearchParams(given)}` : path;
}

/** A template tag that keeps each value within its path segment. */
export const segments = (texts, ...values) => String.raw(texts, ...values.map(encodeURIComponent));

export const get = (path, parameters) => send("GET", withQuery(path, parameters));

export async function send(method, target, body) {
  const headers = {};
  if (hasToken()) headers.Authorization = `Bearer ${sessionStorage.getItem(TOKEN_KEY)}`;
  if (body) headers["Content-Type"] = "application/json";
  const signal = AbortSignal.timeout(method === "GET" ? READ_TIMEOUT_MS : TIMEOUT_MS);
  let response;
  try {
    response = await fetch(target, { method, headers, signal, body: JSON.stringify(body) });
  } catch {
    const doubt = method === "GET" ? "" : " The request may have taken effect.";
    throw new ApiError(
      0,
      `This node does not answer.${doubt} Any other node has this console too.`,
    );
  }
  if (response.ok) return response.json();
  if (response.status === 401) events.dispatchEvent(new Event("unauthorized"));
  const problem = await response.json().catch(() => ({}));
  throw new ApiError(response.status, problem.detail ?? `The node answered ${response.status}.`);
}
