// The receivers of notifications: adding, testing and removing one.

import { get, segments, send } from "../lib/api.js";
import { h, patch } from "../lib/dom.js";
import { Table, text } from "../lib/table.js";
import {
  button,
  card,
  empty,
  field,
  form,
  heading,
  input,
  notice,
  row,
  submit,
} from "../lib/widgets.js";

export function notifications(page) {
  const result = h("div", { role: "status" });
  const load = async () => table.update((await get("/v1/resources/notification")).resources);
  const test = async (name) => {
    patch(result, notice("info", `Sending a test to ${name}…`));
    try {
      const { node } = await send("POST", segments`/v1/notifications/${name}/test`);
      patch(result, notice("good", `${node} has delivered a test to ${name}.`));
    } catch (error) {
      patch(result, notice("bad", error.message));
    }
  };
  const remove = (name) =>
    page.load(async () => {
      await send("DELETE", segments`/v1/resources/notification/${name}`);
      patch(result, notice("info", `${name} is removed.`));
      await load();
    });
  const table = new Table({
    label: "Notifications",
    columns: [
      text("Name", (one) => one.name),
      text("Gets", ({ document }) =>
        [document.url && "problems", document.heartbeat_url && "heartbeats"]
          .filter(Boolean)
          .join(" and "),
      ),
      {
        title: "Actions",
        cell: ({ name }) =>
          row(
            button(`Test ${name}`, () => test(name)),
            button(`Remove ${name}`, () => remove(name), "quiet"),
          ),
      },
    ],
    empty: () =>
      empty("Nobody is told of problems", "Add a webhook of Slack, Discord or ntfy, or your own."),
  });
  const add = form(
    async (values) => {
      const name = values.name.trim();
      const document = { name, url: values.url.trim() };
      await send("POST", "/v1/resources", {
        changes: [{ kind: "notification", name, document, if_absent: true }],
      });
      add.reset();
      await load();
      await test(name);
    },
    h(
      "div",
      { class: "fields" },
      field("Notification name", input({ name: "name", placeholder: "ops", required: true })),
      field("Webhook URL", input({ name: "url", type: "url", required: true })),
      row(submit("Add and test")),
    ),
  );
  page.load(load);
  return [
    heading("Notifications", "Each gets one message when a problem begins, and one when it ends."),
    card("Receivers", table.element, result, add),
  ];
}
