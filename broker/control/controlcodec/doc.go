// Package controlcodec gives the control API the codec of the commands. It is separate because a broker
// does not link their Kafka library.
package controlcodec
