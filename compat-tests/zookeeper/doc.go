// Package zookeeper starts brokers that find each other in a real ZooKeeper. It contains only tests,
// which make soak runs. They are skipped without Java and Debian's libzookeeper-java.
package zookeeper
