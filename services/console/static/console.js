"use strict";
// The pages work without scripts. This one shows times in the browser's time zone, refreshes what is
// live, filters lists while the reader types, and lets "/" move to the search field. The others use its names.

const two = n => String(n).padStart(2, "0");

function localTimes(root) {
  const today = new Date().toDateString();
  for (const t of root.querySelectorAll("time")) {
    const d = new Date(t.dateTime);
    if (isNaN(d)) continue;
    const clock = two(d.getHours()) + ":" + two(d.getMinutes()) + ":" + two(d.getSeconds()) + "." + String(d.getMilliseconds()).padStart(3, "0");
    const day = d.getFullYear() + "-" + two(d.getMonth() + 1) + "-" + two(d.getDate());
    t.textContent = d.toDateString() === today ? clock : day + " " + clock;
    t.title = t.dateTime;
  }
}

function selecting(area) {
  const s = getSelection();
  return !s.isCollapsed && area.contains(s.anchorNode);
}

// isReading reports whether a refresh would take away what the reader is looking at.
const isReading = area => selecting(area) || area.matches(".held, :has(.expanded)");

const make = (tag, className, textContent) => Object.assign(document.createElement(tag), {className, textContent});

// isDenied reports whether the user has lost the session or a permission. The response says why.
const isDenied = answer => answer.status === 401 || answer.status === 403;

// refresh loads the page again and takes over the part that changes.
async function refresh(area, marksNew = true) {
  const query = location.search;
  const answer = await fetch(location.href, {headers: {"X-Refresh": "1"}, signal: AbortSignal.timeout(20000)});
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  const next = page.getElementById(area.id);
  if (!next && isDenied(answer)) return location.replace(location.href.split("#")[0]);
  if (!next) throw new Error("the response is another page");
  if (isReading(area) || query !== location.search) return; // the reader has typed since
  // A search that has run out of time may lack matches that are shown.
  if (next.querySelector("[data-stopped]") && area.querySelector("[data-id]")) return area.classList.add("held");
  const known = new Set(Array.from(area.querySelectorAll("[data-id]"), e => e.dataset.id));
  const focused = area.contains(document.activeElement) && document.activeElement.getAttribute("href");
  const focusedID = area.contains(document.activeElement) && document.activeElement.id;
  const focusedRow = area.querySelector(".expand:focus")?.closest("tr").dataset.id, scrolled = area.querySelector(".scroll")?.scrollLeft;
  localTimes(next);
  for (const e of next.querySelectorAll("[data-id]")) e.classList.toggle("fresh", marksNew && !known.has(e.dataset.id));
  area.replaceChildren(...next.childNodes);
  if (scrolled) area.querySelector(".scroll")?.scrollTo(scrolled, 0);
  if (focusedRow) area.querySelector(`[data-id="${focusedRow}"] .expand`)?.focus({preventScroll: true});
  const change = document.getElementById("change"), changed = page.getElementById("change");
  if (change && changed && change.dataset.state !== changed.dataset.state) change.replaceWith(changed);
  if (focusedID) document.getElementById(focusedID)?.focus({preventScroll: true});
  else if (focused) Array.from(area.querySelectorAll("a")).find(a => a.getAttribute("href") === focused)?.focus();
}

// markStale says above an area that it shows an old state, or removes that note.
function markStale(area, stale) {
  if (stale === area.classList.contains("stale")) return;
  area.classList.toggle("stale", stale);
  if (!stale) {
    document.getElementById("stale").remove();
    return;
  }
  const now = new Date();
  area.before(Object.assign(document.createElement("p"), {
    id: "stale", className: "problem", role: "alert",
    textContent: "The cluster is not responding. This data is from " + two(now.getHours()) + ":" + two(now.getMinutes()) + " or earlier.",
  }));
}

async function keepFresh(area) {
  const pause = area.dataset.refresh * 1000;
  for (;;) {
    await new Promise(done => setTimeout(done, pause));
    if (document.hidden || isReading(area)) continue;
    try {
      await refresh(area);
      markStale(area, false);
      if (area.querySelector("[data-further]")) return searchOn(area);
    } catch {
      markStale(area, true);
    }
  }
}

// filterWhileTyping shows what sending a search form would, without leaving its field.
function filterWhileTyping(form) {
  const area = document.getElementById(form.dataset.filters);
  let timer;
  form.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      history.replaceState(null, "", "?" + new URLSearchParams(new FormData(form)));
      refresh(area, false).then(() => markStale(area, false), () => markStale(area, true));
    }, 150);
  });
  form.addEventListener("submit", () => clearTimeout(timer));
}
document.querySelectorAll("[data-filters]").forEach(filterWhileTyping);

localTimes(document);
const live = document.querySelector("[data-refresh]");
if (live) keepFresh(live);

for (const tab of document.querySelectorAll("nav [aria-current]")) { // a narrow window hides some of them
  const bar = tab.parentNode;
  if (tab.offsetLeft + tab.offsetWidth > bar.offsetLeft + bar.clientWidth) bar.scrollLeft = tab.offsetLeft - bar.offsetLeft - 40;
}

const main = document.getElementById("main");
addEventListener("click", e => {
  const a = e.target.closest("a[href]");
  if (a && !e.defaultPrevented && !e.ctrlKey && !e.metaKey && !e.shiftKey && !/\/(value|key|file|header-\d+)$/.test(a.pathname) && !a.hash) main.setAttribute("aria-busy", "true");
});
addEventListener("pageshow", () => main.removeAttribute("aria-busy"));
addEventListener("keydown", e => {
  if (e.key !== "/" || e.ctrlKey || e.metaKey || e.altKey || e.target.matches("input, select, textarea")) return;
  const field = document.getElementById("search");
  if (field) { e.preventDefault(); field.focus(); field.select(); }
});

// highlight colors the tokens of a text, by the names of a pattern's groups. It does not parse JSON,
// which would round large numbers.
function highlight(element, pattern) {
  const text = element.textContent, out = document.createDocumentFragment();
  if (text.length > 1e6) return; // the browser would stall
  let at = 0;
  for (const token of text.matchAll(pattern)) {
    const kind = Object.keys(token.groups).find(name => token.groups[name]);
    out.append(text.slice(at, token.index), make("span", kind, token[0]));
    at = token.index + token[0].length;
  }
  element.replaceChildren(out, text.slice(at));
}
const jsonTokens = /(?<member>"(?:[^"\\]|\\.)*"(?=:))|(?<string>"(?:[^"\\]|\\.)*"?)|(?<literal>-?\d[\d.eE+-]*|true|false|null)/g;
const protoTokens = /(?<described>\/\/.*|\/\*[^]*?(?:\*\/|$))|(?<string>"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?)|\b(?<member>syntax|edition|package|import|option|message|enum|oneof|map|repeated|optional|required|reserved|extend|service|rpc|returns)\b|\b(?<literal>\d\w*|true|false)\b/g;

// copy reports whether it has put the text of an element on the clipboard.
async function copy(element) {
  try {
    await navigator.clipboard.writeText(element.textContent);
    return true;
  } catch { // that API needs HTTPS or localhost
    getSelection().selectAllChildren(element);
    return document.execCommand("copy");
  }
}

// decorate adds colors and copy buttons to a record or a schema.
function decorate(record) {
  record.querySelectorAll(".json bdi").forEach(text => highlight(text, jsonTokens));
  record.querySelectorAll(".proto bdi").forEach(text => highlight(text, protoTokens));
  for (const text of record.querySelectorAll(".exact")) {
    const button = make("button", "copy", "Copy");
    button.addEventListener("click", async () => { button.textContent = await copy(text) ? "Copied" : "Press Ctrl+C"; });
    button.addEventListener("blur", () => { button.textContent = "Copy"; });
    text.before(button);
  }
}
decorate(document);

// The list of clusters closes as other menus do.
const clusters = document.querySelector(".clusters");
if (clusters) {
  addEventListener("click", e => { if (!clusters.contains(e.target)) clusters.open = false; });
  clusters.addEventListener("keydown", e => {
    if (e.key !== "Escape") return;
    clusters.open = false;
    clusters.querySelector("summary").focus();
  });
}
