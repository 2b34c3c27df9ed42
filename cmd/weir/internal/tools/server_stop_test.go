package tools

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestStopServers never stops a process: the list of processes is invented.
func TestStopServers(t *testing.T) {
	dir := t.TempDir()
	err := os.WriteFile(filepath.Join(dir, "b.properties"), []byte("node.id=2\nprocess.roles=broker\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	all := []process{
		{pid: 10, args: []string{"/usr/bin/weir", "broker", "--config=b.properties"}, dir: dir},
		{pid: 11, args: []string{"weir"}, dir: dir},
		{pid: 12, args: []string{"weir", "broker", "b.properties", "--override", "node.id=3"}, dir: dir},
		{pid: 13, args: []string{"weir", "--set", "node.id=4"}, dir: dir},
		{pid: 20, args: []string{"weir", "proxy", "--upstream", "kafka:9092"}, dir: dir},
		{pid: 21, args: []string{"weir", "kafka-topics", "--list"}, dir: dir},
		{pid: 22, args: []string{"weir", "--version"}, dir: dir},
		{pid: 23, args: []string{"vi", "weir"}, dir: dir},
		{pid: 24, args: []string{"kafka-server-stop"}, dir: dir},
	}
	for _, c := range []struct {
		args    []string
		stopped []int
		code    int
		out     string
	}{
		{nil, []int{10, 11, 12, 13}, 0, ""},
		{[]string{"--node-id=2"}, []int{10}, 0, ""},
		{[]string{"--node-id=3"}, []int{12}, 0, ""},
		{[]string{"--node-id=4"}, []int{13}, 0, ""},
		{[]string{"--process-role=broker"}, []int{10, 12}, 0, ""},
		{[]string{"--process-role=broker", "--node-id=3"}, []int{12}, 0,
			"When both node-id and process-role are provided, the value for node-id will take precedence\n"},
	} {
		var stopped []int
		var out, errs buffer
		code := stopServers(Streams{Out: &out, Err: &errs}, c.args, all, func(pid int) error {
			stopped = append(stopped, pid)
			return nil
		})
		if !slices.Equal(stopped, c.stopped) || code != c.code || out.String() != c.out || errs.String() != "" {
			t.Errorf("%q stopped %v with exit code %d and printed %q %q; want %v, %d, %q",
				c.args, stopped, code, out.String(), errs.String(), c.stopped, c.code, c.out)
		}
	}
	var out bytes.Buffer
	code := stopServers(Streams{Out: &out}, nil, all[4:], nil)
	if code != 1 || out.String() != "No kafka server to stop\n" {
		t.Errorf("without a server: exit code %d, %q", code, out.String())
	}
	var stopped []int
	code = stopServers(Streams{Err: &out}, nil, []process{{pid: 9, err: os.ErrPermission}, all[0]}, func(pid int) error {
		stopped = append(stopped, pid)
		return nil
	})
	if code != 1 || !slices.Equal(stopped, []int{10}) || !strings.Contains(out.String(), "process 9 is not stopped") {
		t.Errorf("beside an unreadable process: stopped %v with exit code %d, %q", stopped, code, out.String())
	}
}

// An argument that is no filter must not stop all brokers.
func TestStopRefuses(t *testing.T) {
	for _, args := range [][]string{{"--node-id"}, {"--node-id="}, {"--node-id", "1"}, {"1"}, {"--node", "x"}} {
		var out, errs buffer
		if code := refuseStop(args, Streams{Out: &out, Err: &errs}); code != 1 || errs.String() == "" {
			t.Errorf("%q is accepted: %s", args, fmt.Sprint(out.String(), errs.String()))
		}
	}
}
