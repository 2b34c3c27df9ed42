"use strict";
// Lists of records: searches, live records and expanded rows.

// A search has its times with their UTC offset. Readers in the zone of its author see them as they were typed.
if (new URLSearchParams(location.search).get("zone")?.split(",")[1] === Intl.DateTimeFormat().resolvedOptions().timeZone) {
  for (const field of document.querySelectorAll(".query [data-typed]")) field.defaultValue = field.dataset.typed;
}

// extend shows the next page of a search, and keeps the matches that are shown, and their count.
function extend(area, next) {
  localTimes(next);
  const table = area.querySelector(".scroll:has(.records)"), added = next.querySelector(".scroll:has(.records)");
  if (!table) return area.replaceChildren(...next.childNodes);
  const kept = ["#earlier"];
  if (!next.querySelector("#counter")) counting?.abort(); // the search itself has reached the end
  else if (area.querySelector("#counter:is(.running, .counted)")) kept.push("#found", "#counter");
  for (const part of kept) next.querySelector(part)?.replaceWith(area.querySelector(part) ?? "");
  table.querySelector("tbody").append(...added?.querySelector("tbody").children ?? []);
  for (const node of Array.from(area.childNodes)) if (node !== table) node.remove();
  const nodes = Array.from(next.childNodes), at = added ? nodes.indexOf(added) : nodes.length;
  table.before(...nodes.slice(0, at));
  table.after(...nodes.slice(at + 1));
}

let searching, counting; // their AbortControllers

// searchOn continues a search at an address, until it finds something, reaches the end, or is called again.
async function searchOn(area, address = area.querySelector("[data-further]").dataset.further) {
  searching?.abort();
  const {signal} = searching = new AbortController();
  area.classList.add("held");
  while (address && !signal.aborted) {
    try {
      area.setAttribute("aria-busy", !area.querySelector("[data-further]"));
      const answer = await fetch(address, {signal: AbortSignal.any([signal, AbortSignal.timeout(30000)])});
      const next = new DOMParser().parseFromString(await answer.text(), "text/html").getElementById(area.id);
      if (!next && answer.status < 500) return location.assign(address); // that page says why
      if (!next) throw new Error("the response is another page");
      if (main.hasAttribute("aria-busy")) return; // the reader leaves the page
      const steps = ".extends, [data-further]", focused = document.activeElement.matches(steps);
      if (!area.querySelector(".records")) history.replaceState(null, "", address);
      extend(area, next);
      if (focused) area.querySelector(steps)?.focus({preventScroll: true});
      markStale(area, false);
      area.removeAttribute("aria-busy");
      address = area.querySelector("[data-further]")?.dataset.further;
    } catch {
      if (signal.aborted) return;
      markStale(area, true);
      await new Promise(done => setTimeout(done, 5000));
    }
  }
}

// countRest counts the matches beyond those that are shown, or stops doing so.
async function countRest(area, counter) {
  if (counter.classList.contains("running")) return counting.abort();
  const {signal} = counting = new AbortController(), found = area.querySelector("#found");
  const [progress, button] = counter.children;
  const setRunning = running => {
    counter.classList.toggle("running", running);
    progress.hidden = !running;
    button.textContent = running ? "Stop counting" : "Count the rest";
  };
  area.classList.add("held");
  progress.removeAttribute("value");
  setRunning(true);
  let last = {Text: found.dataset.text ??= found.textContent}, why;
  try {
    const answer = await fetch(counter.dataset.events, {headers: {Accept: "text/event-stream"}, signal});
    if (answer.ok) {
      why = await readEvents(answer, signal, news => {
        last = news;
        found.textContent = news.Text;
        progress.value = news.Share;
      });
    } else if (answer.headers.get("Content-Type")?.startsWith("text/plain")) {
      why = await answer.text();
    }
  } catch { /* last.Ended says whether the count is complete */ }
  setRunning(false);
  counter.classList.toggle("counted", counter.hidden = !!last.Ended);
  if (!last.Ended) found.textContent = last.Text + (signal.aborted ? " The count was stopped." : " The count failed. " + (why || "The server is not responding."));
}

// watchDownload says above an area why the download of a link has failed. The browser would discard the reason.
async function watchDownload(area, link) {
  const url = new URL(link.href), id = crypto.getRandomValues(new Uint32Array(2)).join("-");
  url.searchParams.set("download", id);
  link.href = url;
  document.getElementById("unsaved")?.remove();
  const report = text => {
    document.getElementById("unsaved")?.remove();
    const note = Object.assign(make("p", "problem", text), {id: "unsaved", role: "alert"});
    area.before(note);
    note.scrollIntoView({block: "nearest"});
  };
  for (let misses = 0; misses < 20; misses++) {
    await new Promise(done => setTimeout(done, 1000));
    let outcome;
    try {
      const signal = AbortSignal.timeout(10000);
      const answer = await fetch(new URL("download?download=" + id, url), {headers: {Accept: "text/event-stream"}, signal});
      if (isDenied(answer)) break;
      await readEvents(answer, signal, news => { outcome = news; });
    } catch { /* it counts as a miss */ }
    if (outcome?.Ended) return outcome.Failure && report("The download failed. " + outcome.Failure);
    if (outcome) misses = 0;
  }
  report("The console cannot tell whether the download is complete. Check your browser's list of downloads.");
}

document.querySelector(".query + #live")?.addEventListener("click", e => {
  if (e.target.matches("#save, #save-readable")) return watchDownload(e.currentTarget, e.target);
  if (e.target.id === "count") return countRest(e.currentTarget, e.target.parentNode);
  const step = e.target.closest(".extends, [data-further]");
  if (!step || e.ctrlKey || e.metaKey || e.shiftKey) return;
  e.preventDefault();
  searchOn(e.currentTarget, step.href);
});

// toggle expands a row to the contents of the record's page, or collapses it. The URL lists the expanded rows.
async function toggle(row) {
  const open = row.classList.toggle("open"), ids = Array.from(document.querySelectorAll("tr.open"), r => r.dataset.id);
  row.querySelector(".expand").setAttribute("aria-expanded", open);
  history.replaceState(history.state, "", location.href.split("#")[0] + (ids.length ? "#open=" + ids : ""));
  row.dispatchEvent(new Event("expand", {bubbles: true}));
  if (!open) return row.nextElementSibling.remove();
  const below = make("tr", "expanded", ""), cell = below.insertCell();
  cell.colSpan = row.cells.length;
  cell.append(make("p", "note", "Loading…"));
  row.after(below);
  try {
    const answer = await fetch(row.querySelector(".offset a").href, {signal: AbortSignal.timeout(30000)});
    const page = new DOMParser().parseFromString(await answer.text(), "text/html"), record = page.getElementById("record");
    if (!record) return cell.replaceChildren(make("p", "problem", answer.status === 401 ? "Log in again." : page.querySelector("main p").textContent));
    cell.replaceChildren(...record.childNodes);
    localTimes(cell);
    decorate(cell);
  } catch {
    cell.replaceChildren(make("p", "problem", "The server is not responding."));
  }
}
for (const id of new Set(location.hash.match(/\d+-\d+/g))) {
  const row = document.querySelector(`.records tr[data-id="${id}"]`);
  if (row) toggle(row);
}

// follow adds new records at the top of the list, as the server sends them. The page keeps the position, so that
// any broker's console can continue there after a pause or a lost connection.
function follow(area) {
  const [status, button, gaps] = ["following", "pause", "gaps"].map(id => document.getElementById(id));
  const rows = area.querySelector("tbody"), waiting = status.textContent, most = Number(area.dataset.rows);
  // A reader who comes back from a record's page gets the list from its beginning again.
  const isBack = performance.getEntriesByType("navigation")[0]?.type === "back_forward";
  let position = isBack && history.state?.position || area.dataset.position, events, isPaused = false, gapCount = 0;
  history.replaceState({position}, "");
  const markGap = why => {
    const row = make("tr", "gap", "");
    Object.assign(row.insertCell(), {colSpan: area.querySelectorAll("th").length, textContent: why});
    rows.prepend(row);
    gaps.textContent = (++gapCount === 1 ? "This list has a gap. " : `This list has ${gapCount} gaps. The latest: `) + why;
    gaps.hidden = false;
  };
  const uncommitted = () => Array.from(rows.querySelectorAll("[data-id] [data-state=uncommitted]"), mark => [mark.closest("tr").dataset.id, mark]).reverse();
  const show = news => {
    position = news.Position || position;
    for (const [id, mark] of uncommitted()) {
      const state = news.Marks?.[id];
      if (state === "") mark.remove();
      else if (state) mark.textContent = mark.dataset.state = state;
    }
    for (const row of news.IsRecreated ? rows.querySelectorAll("[data-id]") : []) { // its offset is another record's now
      row.className = "gone";
      delete row.dataset.id;
      row.querySelector(".expand").remove();
      row.querySelector(".offset a").replaceWith(row.querySelector(".offset a").textContent);
    }
    news.Gaps?.forEach(markGap);
    const added = new DOMParser().parseFromString("<table><tbody>" + news.Rows + "</tbody></table>", "text/html");
    localTimes(added);
    for (const row of added.querySelectorAll("tr")) {
      row.classList.add("fresh");
      rows.prepend(row);
    }
    const records = rows.querySelectorAll("tr:not(.gap)");
    while (records.length > most && records[most].isConnected) rows.lastElementChild.remove();
    while (rows.childElementCount > 2 * most) rows.lastElementChild.remove(); // a search can have only gaps
    const usual = records.length >= most ? `New records appear at the top. The page keeps the newest ${most}.` : "New records appear at the top.";
    status.textContent = news.Status || (records.length ? usual : waiting);
  };
  const update = () => {
    button.textContent = isPaused ? "Resume" : "Pause";
    if (isPaused || rows.querySelector(".open")) {
      const running = events;
      events = null;
      running?.abort();
      status.textContent = isPaused ? "Paused." : "Paused while a record is expanded.";
    } else if (!events) {
      status.textContent = waiting;
      events = openEvents(area.dataset.follow, status, show, () => [position, ...uncommitted().map(([id]) => id)].join(" "));
      events.signal.addEventListener("abort", () => {
        if (!events) return;
        isPaused = true; // by the server
        update();
      });
    }
  };
  button.addEventListener("click", () => {
    isPaused = !isPaused;
    update();
  });
  rows.addEventListener("expand", update);
  update();
}
const followed = document.querySelector("[data-follow]");
if (followed) follow(followed);

addEventListener("click", e => {
  const row = e.target.closest(".records tr[data-id]");
  if (row && !e.target.closest("a[href]") && !selecting(row)) toggle(row);
});
addEventListener("pageshow", () => {
  if (document.querySelector("[data-further]")) searchOn(document.getElementById("live"));
});
