// A part of a page that renews itself. Only what differs is touched, so
// that a selection, the focus and a scrolled table stay as they are. It can be
// stopped (WCAG 2.2, 2.2.2), and waits while nobody looks.
const { htmx } = window; // from app.js: an import would bundle and start a second copy

const every = 3_000;
const control = document.querySelector("[data-poll]");
const state = control.querySelector(".live-state");
const button = control.querySelector("button");
let paused = false;
let lost = 0; // when the node answered last, if it doesn't now

const show = () => {
  control.dataset.state = paused ? "paused" : lost ? "lost" : "live";
  const text = paused ? "Paused" : lost ? `No answer since ${new Date(lost).toISOString().slice(11, 19)} UTC` : "Live";
  if (state.textContent !== text) state.textContent = text; // else it would be read out each time
};

let answered = Date.now();
async function renew() {
  if (paused || document.hidden) return;
  try {
    const answer = await fetch(control.dataset.poll, {
      redirect: "manual", // to the sign-in page: the session has ended
      signal: AbortSignal.timeout(10_000),
    });
    if (answer.type === "opaqueredirect") return location.reload();
    if (!answer.ok) throw new Error(answer.statusText);
    const text = await answer.text();
    if (paused) return;
    await htmx.swap({ target: document.getElementById("polled"), text: text.trim(), swap: "outerMorph" });
    answered = Date.now();
    lost = 0;
  } catch {
    lost = answered;
  }
  show();
}

async function go() {
  await renew();
  setTimeout(go, every);
}

button.addEventListener("click", () => {
  paused = !paused;
  button.setAttribute("aria-pressed", String(paused));
  show();
  renew();
});
document.addEventListener("visibilitychange", renew);
show();
setTimeout(go, every);
