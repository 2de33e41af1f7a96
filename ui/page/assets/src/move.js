// Moving images: counts the selected ones, and shows the question in a dialog.
const form = document.getElementById("move");
if (form) {
  const all = form.querySelector("[data-all]");
  const boxes = [...form.querySelectorAll("[name=package]")];
  const button = form.querySelector(".act-bar button");
  const question = document.getElementById("question");
  const images = (n) => `${n} ${n === 1 ? "image" : "images"}`;
  const count = () => {
    const n = boxes.filter((box) => box.checked).length;
    all.checked = n === boxes.length;
    all.indeterminate = n > 0 && n < boxes.length;
    form.querySelector("[data-selected]").textContent = `${n} of ${images(Number(form.dataset.total))} selected`;
    button.textContent = `Move ${images(n)}…`;
    button.disabled = n === 0;
  };
  form.addEventListener("change", ({ target }) => {
    if (target === all) for (const box of boxes) box.checked = all.checked;
    count();
  });
  addEventListener("pageshow", count); // the browser may have restored the selection
  count();
  question.addEventListener("htmx:after:settle", () => question.showModal());
  question.addEventListener("click", (event) => {
    if (!event.target.closest("[data-close]")) return;
    event.preventDefault();
    question.close();
  });
}

// Checks take seconds. The button says so, and a second click doesn't start another one.
document.addEventListener("submit", (event) => {
  const { target, submitter } = event;
  if (!target.dataset.busy || !submitter) return;
  if (submitter.ariaDisabled) return event.preventDefault();
  const label = submitter.textContent;
  submitter.textContent = target.dataset.busy;
  submitter.ariaDisabled = "true";
  const reset = () => Object.assign(submitter, { textContent: label, ariaDisabled: null });
  addEventListener("pagehide", reset, { once: true });
  setTimeout(reset, 60_000); // the browser doesn't tell if loading was stopped
});
