// Command testtime is the Go worker of the benchmark in ../testtime.go. With the arguments
// kfake PORT, it is a kfake broker instead.
//
// A worker is a process that runs producers and consumers of one client library, as an application's
// tests do. worker.py, worker.mjs and Worker.java are the workers of the other languages. Each has
// the arguments CLIENT BOOTSTRAP, and exits at the end of its standard input, from which it reads
// these commands:
//
//	ID produce TOPIC CONFIGS          send one record
//	ID produce-txn TOPIC CONFIGS      the same in a transaction
//	ID consume TOPIC CONFIGS          receive one record, and commit it
//	ID consume-txn TOPIC CONFIGS      the same with read_committed
//	ID subscribe TOPIC CONFIGS        receive records with automatic commits, until stopped
//	ID stop                           stop that consumer
//
// Each command but stop creates a client, runs concurrently with the others, and closes its client.
// The group id and the transactional id are the topic's name. CONFIGS is default, or quick for the
// configs that the language's test package offers. Besides those, a worker sets only what the command
// needs: a new group starts at the earliest offset, and producers allow automatic topic creation.
//
// A worker prints "ID EVENT" when a client is ready to send, has sent, is assigned a partition, has
// received, has committed, and is closed. After an error, it prints "ID error TEXT".
package main
