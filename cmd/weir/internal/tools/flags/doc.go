// Package flags reads command lines as Kafka's tools do, so that scripts written for these tools
// get the same results and the same messages.
//
// Most of Kafka's tools use the Java library joptsimple: start reading at Options. A few use
// argparse4j, which has sub-commands and another usage text: see Parser.
package flags
