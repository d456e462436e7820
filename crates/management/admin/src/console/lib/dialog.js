// Asks before an action that viewers will notice, or that cannot be undone.

import { h } from "./dom.js";
import { button, form, row, submit } from "./widgets.js";

/**
 * Opens a modal dialog, and calls `run` with the values of its fields if the user agrees. An error
 * is shown in the dialog. Resolves to the result of `run`, or to null if the user cancels.
 */
export function confirm({ title, body, action, isDestructive = false, run }) {
  return new Promise((resolve) => {
    const dialog = h("dialog", { "aria-labelledby": "dialog-title" });
    let running = Promise.resolve(null);
    // The event `close` comes with the next frame: too late for a caller that resets its form.
    const close = () => {
      removeEventListener("hashchange", close);
      dialog.close();
      dialog.remove();
      // Closing does not take back a request that was sent.
      resolve(running.catch(() => null));
    };
    const agree = async (values) => {
      running = run(values);
      await running;
      close();
    };
    const cancel = button("Cancel", close);
    cancel.autofocus = true;
    const content = form(agree, h("h2", { id: "dialog-title" }, title), body);
    content.append(row(cancel, submit(action, isDestructive ? "danger" : "primary")));
    addEventListener("hashchange", close);
    dialog.onclose = close;
    dialog.append(content);
    document.getElementById("main").append(dialog);
    dialog.showModal();
  });
}
