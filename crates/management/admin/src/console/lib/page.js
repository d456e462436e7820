// What a view gets: its URL, the caller's rights, and polling that ends with the view.

import { h, patch } from "./dom.js";
import { notice } from "./widgets.js";

export class Page {
  #closing = new AbortController();
  #errors = new Map();
  /** Shows the errors of loading. */
  banner = h("div", { class: "banner", role: "alert" });
  /** Aborted when the user leaves the view. */
  signal = this.#closing.signal;

  constructor(caller, path, params, query) {
    Object.assign(this, { caller, path, params, query });
  }

  can(right, meshWide = false) {
    return Boolean(this.caller?.can.includes(right)) && !(meshWide && this.caller.distributions);
  }

  /** Writes choices into the URL, so that a link or a reload shows the same. */
  setQuery(values) {
    for (const [name, value] of Object.entries(values)) {
      if (value) this.query.set(name, value);
      else this.query.delete(name);
    }
    history.replaceState(null, "", `#${this.path}${this.query.size > 0 ? `?${this.query}` : ""}`);
  }

  /**
   * Calls `load` now, and again `seconds` after each call while the tab is visible. Calls never
   * overlap. Returns a function that ends the wait, for when something has changed.
   */
  poll(seconds, load) {
    let isDue = true;
    let wake = () => {};
    const refresh = () => {
      isDue = true;
      wake();
    };
    const loop = async () => {
      while (!this.signal.aborted) {
        if (isDue || !document.hidden) {
          isDue = false;
          await this.load(load);
        }
        if (isDue) continue;
        await new Promise((resolve) => {
          wake = resolve;
          setTimeout(resolve, 1000 * seconds);
        });
      }
    };
    document.addEventListener("visibilitychange", () => wake(), { signal: this.signal });
    loop();
    return refresh;
  }

  /** Calls `load` once. Its error is shown until the same function succeeds. */
  async load(load) {
    try {
      await load();
      this.report(null, load);
    } catch (error) {
      this.report(error, load);
    }
  }

  report(error, source) {
    if (error) this.#errors.set(source, error.message);
    else this.#errors.delete(source);
    patch(
      this.banner,
      [...new Set(this.#errors.values())].map((text) => notice("bad", text)),
    );
  }

  close() {
    this.#closing.abort();
  }
}
