// Package promises checks that programs written against the last release keep working. It contains
// only tests.
//
// TestTranscripts runs the scripts in testdata with the release's binary and with today's, and
// compares exit codes, HTTP statuses and standard output.
//
// A difference is a bug, unless the release's result was wrong. In that case, describe the change in
// CHANGELOG.md, and add it to corrections_test.go.
//
// # Scripts
//
// Each line of a script is a step: a Bash command that can use the functions of testdata/prelude.sh.
// A step uses only what the release's manual shows, or what it promises by naming Kafka's tools and Confluent's APIs.
// The steps of a script share one shell and one directory. Marks before a command say what to expect:
//
//	!  the step fails; without this mark it must succeed
//	+  the output is a catalog, such as all configs, which may gain elements and change their order
//	~  the output is a message for people, whose wording does not count
//
// Standard error has only messages. JSON objects may gain fields, and tables may gain columns at the
// right. Ids and times do not count: see compare_test.go. To read a transcript:
//
//	go test -C compat-tests/promises -v -run Transcripts/commands
package promises
