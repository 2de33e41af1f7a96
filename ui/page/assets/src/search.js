// Suggestions of the search field in the header: the first results of the search page, or its answer
// for a URL. Keys and roles are those of a combobox with a list (ARIA Authoring Practices Guide).
const input = document.querySelector("input[data-suggest]");

if (input) {
  const list = document.getElementById("suggestions");
  const status = document.getElementById("search-answer");
  let request;
  let timer;
  let active = -1;

  const mark = (index) => {
    list.children[active]?.setAttribute("aria-selected", "false");
    active = index;
    const option = list.children[active];
    option?.setAttribute("aria-selected", "true");
    option?.scrollIntoView({ block: "nearest" });
    if (option) input.setAttribute("aria-activedescendant", option.id);
    else input.removeAttribute("aria-activedescendant");
  };
  const show = (links, answer) => {
    answer?.classList.add("menu-body");
    status.replaceChildren(answer ?? "");
    const selected = list.children[active]?.dataset.href;
    list.replaceChildren(...links.map((link, i) => {
      const option = document.createElement("li");
      option.id = `suggestion-${i}`;
      option.role = "option";
      option.ariaSelected = "false";
      option.dataset.href = link.getAttribute("href");
      option.append(...link.parentElement.childNodes);
      option.querySelector("a").replaceWith(link.textContent);
      return option;
    }));
    list.hidden = !links.length;
    input.setAttribute("aria-expanded", String(!list.hidden));
    mark(links.findIndex((link) => link.getAttribute("href") === selected));
  };
  const close = () => {
    clearTimeout(timer);
    request?.abort();
    show([]);
  };

  async function suggest() {
    request = new AbortController();
    const { signal } = request;
    try {
      const answer = await fetch(`${input.form.action}?${new URLSearchParams(new FormData(input.form))}`, { signal });
      const page = new DOMParser().parseFromString(await answer.text(), "text/html");
      const links = [...page.querySelectorAll("#found a")].slice(0, 12);
      if (!signal.aborted) show(links, links.length ? null : page.querySelector(".answer"));
    } catch {
      // Enter still opens the page of results.
    }
  }

  input.addEventListener("input", () => {
    clearTimeout(timer);
    request?.abort();
    status.replaceChildren(); // it is about another URL
    // For a URL, the node asks the origin, so that waits for the end of typing.
    if (input.value.trim()) timer = setTimeout(suggest, /[.:].*\//.test(input.value) ? 400 : 150);
    else close();
  });
  input.addEventListener("keydown", (event) => {
    const count = list.children.length;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && count) {
      event.preventDefault();
      mark(active < 0 && step < 0 ? count - 1 : (active + step + count) % count);
    }
  });
  input.form.addEventListener("keydown", (event) => {
    if (event.key !== "Escape" || !(list.children.length || status.children.length)) return;
    event.preventDefault(); // keeps the text
    input.focus();
    close();
  });
  input.form.addEventListener("submit", (event) => {
    if (active < 0) return;
    event.preventDefault();
    location.assign(list.children[active].dataset.href);
  });
  input.form.addEventListener("focusout", (event) => status.contains(event.relatedTarget) || event.relatedTarget === input || close());
  for (const part of [list, status]) part.addEventListener("pointerdown", (event) => event.preventDefault()); // keeps the focus
  list.addEventListener("click", (event) => {
    const option = event.target.closest("[role=option]");
    if (option) location.assign(option.dataset.href);
  });
}
