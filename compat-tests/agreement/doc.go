// Package agreement runs one table of tasks through the commands, the console and the control API, on
// records that Java and librdkafka have written, and expects the same results. It needs Java, Maven, and
// Python with pip. Start reading at tasks.
package agreement
