// Package console serves web pages that show a Kafka cluster and change it. The pages are HTML from
// templates, and the scripts in static/ add what needs a browser, such as live records.
//
// The console is a Kafka client. It works with any cluster, and the brokers check the permissions
// of its users. It sends requests to brokers only while a page is open, and to check the
// credentials of sessions. login.go authenticates each request, and watch.go ends the long responses
// of revoked users.
//
// Start with routes.go, which lists the pages. Each page has a file and a template in pages/. To show the
// records of a topic, records.go parses the query and scan.go fetches the records from the brokers. sweep.go
// reads the rest of a search for count.go and save.go, and follow_position.go has the position that a live page
// keeps. text.go converts the bytes of records to text that is safe to show. schemas.go lists the subjects of a
// schema registry, and encode.go writes records with schemas. flow.go draws who writes and reads each topic.
// clusters.go puts the consoles of several clusters behind one address.
//
// A column in the list of topics needs a field of topicRow in overview.go, an entry of topicColumns
// in topics.go, and a cell at the same position in pages/topics.html.
//
// confirm.go has the invariants of confirmations, and retention.go plans configs that can lose records.
// send_once.go carries out a form only once, outcome.go words its errors, and offers.go hides what the user may
// not change. A confirmation carries out the plan that its page shows. So records that arrive in the
// meantime are neither deleted nor skipped, unless the whole topic is deleted.
//
// A record's page shows the first 200 kB of its key, value and headers, and links to the rest. The standalone
// console cannot measure a broker's throughput and latency, so it shows how fast the logs grow and the latency
// of its own requests.
//
// A search lists batches over its size limit without looking into them, so that their records can be opened. The
// fields of its filter become columns, unless the user chooses up to 12 others. An import validates the whole
// file before it writes, with the checks of write_rules.go.
//
// The traces, live pages, downloads, imports and redrives of a session end with it. While an OpenID Connect
// provider is down, pages of a session whose token has expired return 503. The session continues when the
// provider is back, and ends if it rejects the refresh token. A pasted token is never refreshed.
package console
