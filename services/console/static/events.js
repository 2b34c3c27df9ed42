"use strict";
// Streams of server-sent events.

// readEvents passes the data of a response's events to show. It returns why the server has revoked the stream.
async function readEvents(answer, signal, show) {
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", part; !(part = await reader.read()).done && !signal.aborted;) {
    const events = (rest + part.value).split("\n\n");
    rest = events.pop();
    for (const event of events) {
      const data = event.slice(event.indexOf("data:") + "data:".length);
      if (event.startsWith("event: end")) return data;
      if (event.startsWith("data:")) show(JSON.parse(data));
    }
  }
}

// openEvents passes the data of a stream's events to show, and reconnects unless the server ends it for
// good. status says why. EventSource would hide the reason of a denial, and give up at the status 502
// or 503 of a restart. body, if given, returns what each attempt posts.
function openEvents(url, status, show, body) {
  const control = new AbortController(), {signal} = control, waiting = status.textContent;
  const silent = "The server is not responding.";
  const stop = why => {
    control.abort();
    status.textContent = why;
  };
  const read = async () => {
    const answer = await fetch(url, {method: body ? "POST" : "GET", body: body?.(), headers: {Accept: "text/event-stream"}, signal});
    if (!answer.ok) {
      const why = answer.headers.get("Content-Type")?.startsWith("text/plain") && (await answer.text()).trim();
      return answer.status >= 500 ? why : stop(why || "Stopped with HTTP status " + answer.status + ".");
    }
    status.textContent = waiting;
    const why = await readEvents(answer, signal, show);
    if (why) stop("Stopped. " + why);
  };
  const connect = async () => {
    const why = await read().catch(() => "");
    if (signal.aborted) return;
    status.textContent = (why || silent) + " Retrying…";
    setTimeout(connect, 3000);
  };
  connect();
  return control;
}
