"use strict";
// The requests of a client.

// watch shows the requests of a client, the newest first, until a button stops it.
function watch(list, stop) {
  const status = document.getElementById("watching");
  const waiting = status.textContent;
  const show = x => {
    const line = document.createElement("details"), head = document.createElement("summary");
    const time = make("time", "", "");
    time.dateTime = x.Time;
    head.append(time, make("strong", "", x.API), make("span", "took", x.Took), make("bdi", "who", x.Client), make("span", "data", x.Request));
    line.append(head, make("p", "note", x.User + " from " + x.Remote + (x.Missed ? ", after " + x.Missed + " requests that are not shown" : "")),
      make("pre", "whole", "Request " + x.Request), make("pre", "whole", x.Response ? "Response " + x.Response : "The client expected no response."));
    localTimes(line);
    list.prepend(line);
    while (list.childElementCount > 200) list.lastChild.remove();
    status.textContent = "The newest request is at the top. Open one to see all of it.";
  };
  const begin = () => openEvents(list.dataset.events, status, show);
  let events = begin();
  stop.addEventListener("click", () => {
    if (events) {
      events.abort();
      events = null;
      status.textContent = "Stopped.";
    } else {
      status.textContent = waiting;
      events = begin();
    }
    stop.textContent = events ? "Stop" : "Resume";
  });
}

const list = document.querySelector("#trace[data-events]");
if (list) watch(list, document.getElementById("stop"));
