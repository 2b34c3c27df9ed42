"use strict";
// What all forms share.

// setZone tells the server the reader's time zone: its name, and its current offset in case the name is unknown there.
function setZone(form) {
  form.elements.zone.value = `${new Date().getTimezoneOffset()},${Intl.DateTimeFormat().resolvedOptions().timeZone}`;
}
for (const zone of document.getElementsByName("zone")) setZone(zone.form);

const address = new URL(location);
if (address.searchParams.has("done")) { // a notice is for one time
  address.searchParams.delete("done");
  address.searchParams.delete("of");
  history.replaceState(null, "", address);
}
addEventListener("submit", e => {
  if (e.defaultPrevented) return; // the page stays
  if (e.target.elements.zone) setZone(e.target);
  main.setAttribute("aria-busy", "true");
});
// A form on a page that Back has restored is a new one, even with the same input: see send_once.go.
addEventListener("pageshow", () => {
  for (const once of document.getElementsByName("once")) once.value = crypto.getRandomValues(new Uint32Array(4)).join("-");
});
