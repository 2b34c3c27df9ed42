// Package java reproduces the results of Java's standard library that show in Kafka's behavior:
// hash codes, which decide placement and the order of lists, and the text of floating-point numbers.
package java
