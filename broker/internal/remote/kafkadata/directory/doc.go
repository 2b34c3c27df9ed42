// Package directory reads the top of a data directory of Apache Kafka: which node and cluster it
// belongs to, which partitions it has, and how it was left. It also says in which folder of it Weir
// keeps its own data. The package never changes a file. Start with Read.
package directory
