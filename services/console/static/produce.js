"use strict";
// Writing records: the form, imports and redrives.

// Stop can appear in the place of the button that has started the work, and get the second click of a double click.
const isRepeatedClick = e => e.detail > 1;

// sendLines lets the server check the records of a file, or write them. It sends at most a few megabytes
// at a time, so that the file can have any size. The server says where the last whole record ends.
async function sendLines(file, options, show) {
  let records = 0, tombstones = 0, resume = "", longLine = 0;
  for (let at = 0, size = 1 << 20; ;) {
    const last = at + size >= file.size;
    const query = new URLSearchParams({...options, line: 1, resume, ...(last ? {} : {more: 1})});
    const body = await file.slice(at, at + size).arrayBuffer().catch(() => null);
    if (!body) return {records, unreadable: true, mistake: "the file was changed or removed after you chose it. Choose it again"};
    const answer = await fetch("?" + query, {method: "POST", headers: {"Content-Type": "application/x-ndjson"}, body});
    const result = await answer.json();
    records += result.Records;
    tombstones += result.Tombstones;
    if (result.IsTooLarge && longLine) return {records, mistake: "line " + longLine + ": " + result.Mistake};
    if (result.Mistake) return {records, mistake: result.Mistake, report: result.Report};
    if (!result.Records && !last && result.Used < size / 2) { // a long record
      longLine = result.Line;
      if (size >= 32e6) return {records, mistake: "line " + longLine + ": the record exceeds 32 MB"};
      size = Math.min(2 * size, 32e6);
      continue;
    }
    at += result.Used;
    size = 1 << 20;
    longLine = 0;
    resume = result.Resume;
    if (!show(at, records, result.Rows, result.Warnings) && !last) return {records, stopped: true};
    if (last) return {records, tombstones};
  }
}

// importFile checks the file that a reader chooses, shows its first records, and then writes it.
function importFile(form) {
  const [write, stop] = form.querySelectorAll("button"), status = document.getElementById("importing"), shown = document.getElementById("imported");
  const bar = shown.querySelector("progress"), rows = shown.querySelector("tbody"), notes = document.getElementById("import-notes");
  const plural = (n, noun = "record") => String(n).replace(/\B(?=(\d{3})+$)/g, "\u202f") + " " + noun + (n === 1 ? "" : "s");
  const summary = ({records, tombstones}) => !records ? "The file has no records." : "The file has " + plural(records) + ". " +
    (tombstones ? "That includes " + plural(tombstones, "tombstone") + ": in a compacted topic, a null value deletes its key. " : "") + "These are the first:";
  const fields = form.querySelectorAll("input"), choices = [...form.querySelectorAll("[data-choice]")];
  let run = 0, halted = false; // run is the number of the latest run; the others stop
  const begin = async action => {
    const file = form.elements.file.files[0], mine = ++run, writes = action === "write";
    halted = false;
    if (!file) return;
    write.disabled = shown.hidden = true;
    for (const field of fields) field.disabled = writes; // a new check would stop the write
    stop.hidden = bar.parentNode.hidden = false;
    status.className = "note";
    status.textContent = writes ? "Writing…" : "Checking…";
    bar.max = file.size;
    let end, done = 0;
    const warned = {}, list = lines => notes.replaceChildren(...lines.map(textContent => Object.assign(document.createElement("li"), {textContent})));
    list([]);
    try {
      end = await sendLines(file, {action, ...Object.fromEntries(choices.filter(c => c.checked).map(c => c.name === "internal" ? [c.name, c.value] : [c.value, 1]))}, (at, records, first, warnings) => {
        if (mine !== run || halted) return false;
        for (const kind in warnings) if (!writes || kind === "partitioner") warned[kind] ??= warnings[kind];
        list(Object.values(warned));
        if (first) {
          rows.replaceChildren(...new DOMParser().parseFromString("<table><tbody>" + first + "</tbody></table>", "text/html").querySelectorAll("tr"));
          localTimes(rows);
        }
        shown.hidden = false;
        bar.value = at;
        done = records;
        status.textContent = (writes ? "Written: " : "Checked: ") + plural(records);
        return true;
      });
    } catch {
      end = {records: done, mistake: "The console did not respond" + (writes ? ", so the last records may or may not be written" : "")};
    }
    if (mine !== run) return;
    stop.hidden = bar.parentNode.hidden = true;
    for (const field of fields) field.disabled = false;
    if (end.unreadable) form.elements.file.value = ""; // or choosing the same file would be no change
    write.disabled = writes || !!end.mistake || !!end.stopped || !end.records; // only a whole check permits a write
    if (end.mistake) status.className = "problem";
    if (end.report) list(end.report.map(line => line[0].toUpperCase() + line.slice(1)));
    const mistake = end.mistake ? end.mistake[0].toUpperCase() + end.mistake.slice(1).replace(/\.?$/, ". ") : end.stopped ? "Stopped. " : "";
    if (writes) status.textContent = mistake + plural(end.records) + (end.records === 1 ? " was written." : " were written.");
    else status.textContent = mistake + (end.mistake || end.stopped ? "Nothing was written." : summary(end));
    if (!end.records) shown.hidden = true;
    status.scrollIntoView({block: "nearest"});
  };
  form.addEventListener("change", e => {
    for (const other of choices) if (other !== e.target && other.dataset.choice === e.target.dataset.choice) other.checked = false;
    begin("check");
  });
  form.addEventListener("submit", e => { e.preventDefault(); if (!write.disabled) begin("write"); });
  stop.addEventListener("click", e => { if (!isRepeatedClick(e)) halted = true; });
}
const importing = document.getElementById("import");
if (importing) importFile(importing);

// offerSchemas keeps the message types and the sample of a key or a value in step with its subject.
function offerSchemas(area) {
  const {part} = area.dataset, field = suffix => area.querySelector(`[name="${part}${suffix}"]`);
  const button = area.querySelector("[data-sample]"), status = area.querySelector(".note");
  let loading, inserted = "";
  const load = async () => {
    const query = new URLSearchParams(location.search);
    query.set("topic", field("").form.elements.topic?.value ?? "");
    for (const suffix of ["-subject", "-message"]) query.set(part + suffix, field(suffix)?.value ?? "");
    const answer = await fetch("?" + query, {signal: AbortSignal.timeout(20000)});
    return new DOMParser().parseFromString(await answer.text(), "text/html").querySelector(`[data-part="${part}"]`);
  };
  area.querySelector(".schema").addEventListener("change", async e => {
    if (e.target === field("-subject")) field("-message").replaceChildren();
    const mine = loading = load().catch(() => null), next = await mine;
    if (mine !== loading) return;
    button.dataset.sample = next?.querySelector("[data-sample]").dataset.sample ?? "";
    button.hidden = !button.dataset.sample;
    status.textContent = next ? next.querySelector(".note").textContent : "The schema cannot be loaded.";
    if (!next) return;
    area.querySelector(".rules").replaceWith(next.querySelector(".rules"));
    area.querySelector('[value="schema"]').textContent = next.querySelector('[value="schema"]').textContent;
    if (e.target === field("-subject")) area.querySelector(".message").replaceWith(next.querySelector(".message"));
  });
  button.addEventListener("click", async () => {
    await loading;
    const text = field("");
    if (button.hidden || text.value && text.value !== inserted && !confirm("Replace the " + part + " with a sample?")) return;
    text.value = button.dataset.sample;
    inserted = text.value;
    text.dispatchEvent(new Event("input"));
    text.focus();
  });
}
document.querySelectorAll("[data-part]").forEach(offerSchemas);

// The copy of a tombstone has this box ticked, which contradicts a typed value.
const tombstone = document.querySelector("[name=null]");
tombstone?.form.elements.value.addEventListener("input", e => { if (e.target.value) tombstone.checked = false; });

// redrive shows the dry run of the page's address, and only then offers to return the records. The page has no fields.
function redrive(form) {
  const [check, write, stop] = form.querySelectorAll("button"), report = document.getElementById("report");
  const query = new URLSearchParams(location.search);
  const lock = running => {
    check.disabled = running;
    stop.hidden = !running;
  };
  form.addEventListener("submit", async e => {
    e.preventDefault();
    const control = new AbortController(), {signal} = control;
    query.set("action", e.submitter.value);
    stop.onclick = e => { if (!isRepeatedClick(e)) control.abort(); };
    lock(write.disabled = true);
    report.replaceChildren(make("p", "note", "Starting…"));
    let last = {}, why = e.submitter === write ? "Interrupted. More records than shown may have been returned. " + (query.get("again") ? "Running it again starts over." : "Run it again to continue.") : "Interrupted. Nothing was written.";
    try {
      const answer = await fetch("?" + query, {method: "POST", headers: {Accept: "text/event-stream"}, signal});
      if (answer.ok) {
        await readEvents(answer, signal, news => {
          last = news;
          report.replaceChildren(...new DOMParser().parseFromString(news.HTML, "text/html").body.childNodes);
        });
      } else {
        why = answer.headers.get("Content-Type")?.startsWith("text/plain") ? await answer.text() : "The request failed with HTTP status " + answer.status + ".";
      }
    } catch { /* last.Ended says whether the report is complete */ }
    if (!last.HTML) report.replaceChildren();
    if (!last.Ended) report.prepend(make("p", "problem", why));
    lock(false);
    write.disabled = !last.Ready;
  });
  form.requestSubmit(check);
}
document.querySelectorAll("#redrive").forEach(redrive);
