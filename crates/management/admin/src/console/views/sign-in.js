// Asks for a token.

import { setToken } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { command, field, form, input, submit } from "../lib/widgets.js";

/** `start` throws if the node refuses the token. */
export function signIn(start) {
  const onsubmit = async ({ token }) => {
    if (!/^[!-~]+$/.test(token.trim()))
      throw new Error("A token has only ASCII characters, and no spaces.");
    setToken(token.trim());
    await start();
    document.getElementById("main").focus();
  };
  return h(
    "div",
    { class: "card sign-in" },
    h("h1", "Sign in"),
    form(
      onsubmit,
      input({ autocomplete: "username", value: "shoal", hidden: true }),
      field(
        "Token",
        input({
          name: "token",
          type: "password",
          autocomplete: "current-password",
          required: true,
          autofocus: true,
        }),
        "It stays in this browser tab.",
      ),
      submit("Sign in"),
    ),
    h(
      "p",
      { class: "muted" },
      "Use the text of this node's ",
      h("code", "admin.token_file"),
      ", or a token of the mesh:",
      command("shoal token create NAME --can read"),
    ),
  );
}
