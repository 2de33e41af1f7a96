// The browser knows its time zone, and all others: the form of the period offers them.
const own = Intl.DateTimeFormat().resolvedOptions().timeZone;

function offer(button) {
  const field = button.form.elements.tz;
  const list = field.list;
  const known = new Set([...list.options].map((option) => option.value));
  for (const zone of Intl.supportedValuesOf("timeZone")) {
    if (known.has(zone)) continue;
    const option = document.createElement("option");
    option.value = zone;
    list.append(option);
  }
  if (!own || own === field.value) return;
  button.textContent = `Use ${own}, where you are`;
  button.hidden = false;
  button.onclick = () => {
    field.value = own;
    button.hidden = true;
  };
}

document.addEventListener("htmx:after:process", (event) => event.target.querySelectorAll("[data-own-zone]").forEach(offer));
