// The parts of every page that move. Nothing here is needed to read a page or to
// get from one to the next.
import htmx from "htmx.org";
import "./copy.js";
import "./keys.js";
import "./live.js";
import "./move.js";
import "./search.js";
import "./theme.js";
import "./update.js";
import "./zone.js";

// Elements that only make sense with script are hidden until it runs.
document.documentElement.classList.add("has-script");

// The examples below a field show what is typed.
document.querySelector("[data-echo]")?.addEventListener("input", ({ target }) => {
  for (const echo of target.form.querySelectorAll("code b")) echo.textContent = target.value.trim() || target.placeholder;
});

// A session may end while a page stays open: then a panel's answer is a redirect
// to the sign-in page, which the whole window follows (HX-Redirect). Any other
// failure leaves the panel as it is and marks it as old.
document.addEventListener("htmx:response:error", ({ detail: { ctx } }) => {
  if (!ctx.hx.redirect) ctx.sourceElement.classList.add("stale");
});
document.addEventListener("htmx:error", ({ detail: { ctx } }) => ctx?.sourceElement.classList.add("stale"));
// With the setting noSwap, an error would still change the address and the parts that are swapped out of band.
document.addEventListener("htmx:before:swap", (event) => {
  if (event.detail.ctx.response?.status >= 400) event.preventDefault();
});
// A form outlives its response, unlike a panel.
document.addEventListener("submit", (event) => event.target.classList.remove("stale"));

// htmx sends a queued request even if its element has left the page.
document.addEventListener("htmx:before:request", (event) => {
  if (!event.detail.ctx.sourceElement.isConnected) event.preventDefault();
});

// htmx cancels a click with a modifier key, but sends no request for it. The browser opens the link instead.
document.addEventListener("click", (event) => {
  const isModified = event.ctrlKey || event.metaKey || event.shiftKey;
  if (isModified && event.target.closest("a[hx-get]")) event.stopPropagation();
}, { capture: true });

// A tab replaces the list in its panel, and so the file that the Export menu offers for that panel.
document.addEventListener("htmx:after:process", () => {
  for (const button of document.querySelectorAll("[data-file-of]")) {
    const panel = document.getElementById(button.dataset.fileOf);
    if (!panel?.dataset.file) continue;
    button.value = panel.dataset.file;
    button.firstChild.textContent = panel.querySelector("h2").textContent;
  }
});

// A form whose answer can take long says what it is waiting for.
document.addEventListener("submit", (event) => event.target.querySelector("[data-while-sending]")?.removeAttribute("hidden"));

// A second click would abandon the page with the new secret, which can't be shown again.
document.addEventListener("submit", (event) => {
  const form = event.target;
  if (!form.elements.opened || event.defaultPrevented) return;
  if (event.timeStamp - form.dataset.sent < 3000) return event.preventDefault();
  form.dataset.sent = event.timeStamp;
});

// A download leaves the page as it is, with the refusal of the last attempt. Another refusal brings a new page.
document.addEventListener("submit", (event) => event.target.matches("[data-download]") && document.getElementById("refused")?.remove());

// Polling would close the details of a failure while somebody reads them.
document.addEventListener("htmx:before:swap", (event) => {
  const { target, text } = event.detail.ctx;
  const isRead = target.matches("[hx-trigger^=every][hx-select]:has(.failure-details[open])");
  if (isRead && text.includes("failure-details")) event.preventDefault();
});

// New figures are fetched when events have arrived. What somebody has the focus in,
// opened, or points at waits until they are done: rows would change places under the
// pointer. The headline figures have their places, and change at once.
const due = new Set();
let timer = 0;
const pause = 5_000;

const inUse = (panel) =>
  document.hidden || panel.matches(":focus-within, :hover:not(.cards)") || panel.querySelector("details[open]") !== null;

function refreshPanels() {
  timer = 0;
  for (const id of due) {
    const panel = document.getElementById(id);
    if (panel && inUse(panel)) continue;
    due.delete(id);
    if (panel) htmx.trigger(panel, "refresh");
  }
  if (due.size) timer = setTimeout(refreshPanels, pause);
}

document.addEventListener("tallygate:arrived", () => {
  // A page with nothing to show has other content than one with something.
  if (document.querySelector("[data-reload]")) {
    location.reload();
    return;
  }
  for (const panel of document.querySelectorAll("[data-refresh]")) due.add(panel.id);
  if (due.size && !timer) timer = setTimeout(refreshPanels, pause);
});
