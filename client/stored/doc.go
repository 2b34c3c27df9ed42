// Package stored decodes the records that Kafka's coordinators keep in internal topics, such as
// __consumer_offsets, and prints them as JSON.
//
// Start reading at print.go, which has a function for each program that shows such records.
// records.json describes the layouts.
package stored
