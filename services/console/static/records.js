"use strict";
// Lists of records: searches, live records and expanded rows.

// searchOn goes on with a search that has found nothing yet, until it finds something, reaches the
// end, or the reader follows the link to stop it.
async function searchOn(area) {
  for (let stop; (stop = area.querySelector("[data-further]"));) {
    const further = stop.dataset.further;
    try {
      const answer = await fetch(further, {signal: AbortSignal.timeout(30000)});
      const next = new DOMParser().parseFromString(await answer.text(), "text/html").getElementById(area.id);
      if (!next && isDenied(answer)) return location.replace(further);
      if (!next) throw new Error("the response is another page");
      if (main.hasAttribute("aria-busy")) return; // the reader leaves the page
      localTimes(next);
      const focused = document.activeElement === stop;
      area.replaceChildren(...next.childNodes);
      history.replaceState(null, "", further);
      if (focused) area.querySelector("[data-further]")?.focus();
      markStale(area, false);
    } catch {
      markStale(area, true);
      await new Promise(done => setTimeout(done, 5000));
    }
  }
}

// toggle expands a row to the contents of the record's page, or collapses it. The URL lists the expanded rows.
async function toggle(row) {
  const open = row.classList.toggle("open"), ids = Array.from(document.querySelectorAll("tr.open"), r => r.dataset.id);
  row.querySelector(".expand").setAttribute("aria-expanded", open);
  history.replaceState(null, "", location.href.split("#")[0] + (ids.length ? "#open=" + ids : ""));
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

// follow adds new records at the top of the list, as the server sends them.
function follow(area) {
  const status = document.getElementById("following"), rows = area.querySelector("tbody");
  openEvents(area.dataset.follow, status, news => {
    const some = new DOMParser().parseFromString("<table><tbody>" + news.Rows + "</tbody></table>", "text/html").querySelectorAll("tr");
    localTimes({querySelectorAll: () => Array.from(some).flatMap(r => Array.from(r.querySelectorAll("time")))});
    for (const row of some) {
      row.classList.add("fresh");
      rows.prepend(row);
    }
    for (const row of Array.from(rows.children).slice(500)) {
      if (!row.matches(".open, .expanded")) row.remove();
    }
    status.textContent = news.Status || "New records appear at the top.";
  });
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
