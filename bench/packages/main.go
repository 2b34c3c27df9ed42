//go:build ignore

// Command packages is the Go worker for the test packages in ../interfaces_testing.go. Its argument is
// weirtest or brokertest. The script install builds it in a workspace, so that the benchmark's module
// does not depend on the broker's.
//
// worker.py, worker.mjs, Worker.java and worker.rs are the workers of the other languages. Each reads
// these commands from its standard input, and prints a number after each:
//
//	ping              print 0
//	start FIXTURES    start a broker with a directory of fixtures, and print 0
//	produce N         write N keyed records to the topic t0, with one call each, and print 0
//	read              read that topic, and print the number of its records
//
// At the end of its input, a worker stops its broker and exits.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"weir/broker/brokertest"
	weirtest "weir/testing/go"
)

// The packages need a testing.T.
func main() {
	testing.Main(nil, []testing.InternalTest{{Name: "Worker", F: work}}, nil, nil)
}

func start(t *testing.T, fixtures string) (produce func(), read func() int) {
	key, value := []byte("anna"), []byte("tea")
	if os.Args[1] == "brokertest" {
		kafka := brokertest.Control(t, brokertest.Start(t, brokertest.Fixtures(fixtures)))
		return func() { kafka.Produce("t0", brokertest.NewRecord{Key: key, Value: value}) },
			func() int { return len(kafka.Records("t0")) }
	}
	kafka := weirtest.Start(t, weirtest.Options{Fixtures: fixtures})
	return func() { kafka.Produce("t0", weirtest.NewRecord{Key: key, Value: value}) },
		func() int { return len(kafka.Records("t0")) }
}

func work(t *testing.T) {
	var produce func()
	var read func() int
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		count := 0
		switch command, argument, _ := strings.Cut(in.Text(), " "); command {
		case "start":
			produce, read = start(t, argument)
		case "produce":
			n, err := strconv.Atoi(argument)
			if err != nil {
				t.Fatal(err)
			}
			for range n {
				produce()
			}
		case "read":
			count = read()
		}
		fmt.Println(count)
	}
}
