// Package manual runs the commands of a page of docs as its reader would, and compares their output with
// the page. Start reading at Steps.
package manual
