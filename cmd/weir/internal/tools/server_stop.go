package tools

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"weir/client"
)

// signals are the signals that the variable SIGNAL may name.
var signals = map[string]syscall.Signal{
	"": syscall.SIGTERM, "TERM": syscall.SIGTERM, "INT": syscall.SIGINT, "KILL": syscall.SIGKILL, "HUP": syscall.SIGHUP,
	"QUIT": syscall.SIGQUIT,
}

const stopUsage = `USAGE: kafka-server-stop [--node-id=ID] [--process-role=ROLES]

Stops all brokers of this machine, or those whose properties file has the node.id or the
process.roles. The variable SIGNAL names another signal than TERM. On Windows, the brokers end at
once, as with Kafka's script. They lose no acknowledged record.

  --node-id=ID
  --process-role=ROLES
`

// runServerStop stops all brokers of this machine, or those with a node id or a role. Unlike
// Kafka's script, it refuses unknown arguments: a user may only want to read the help.
func runServerStop(_ context.Context, args []string, s Streams) int {
	if code := refuseStop(args, s); code >= 0 {
		return code
	}
	signal, ok := signals[strings.TrimPrefix(strings.ToUpper(os.Getenv("SIGNAL")), "SIG")]
	if !ok {
		fmt.Fprintf(s.Err, "SIGNAL=%s: there is no such signal, or it would not stop a server\n", os.Getenv("SIGNAL"))
		return 1
	}
	if runtime.GOOS == "windows" { // there are no other signals
		signal = syscall.SIGKILL
	}
	all, err := processes()
	if err != nil {
		return s.ended(err)
	}
	return stopServers(s, args, all, func(pid int) error {
		p, err := os.FindProcess(pid)
		if err != nil {
			return err
		}
		return p.Signal(signal)
	})
}

// refuseStop returns the exit code for a command line that must not stop a broker, and -1 for all
// others.
func refuseStop(args []string, s Streams) int {
	for _, a := range args {
		name, value, _ := strings.Cut(a, "=")
		switch {
		case (name == "--node-id" || name == "--process-role") && value != "":
		case name == "--help", name == "-h":
			fmt.Fprint(s.Out, stopUsage)
			return 0
		default:
			fmt.Fprintf(s.Err, "%s is not a recognized option\n%s", a, stopUsage)
			return 1
		}
	}
	return -1
}

// process is a process of this machine. dir is its working directory, if that is known.
type process struct {
	pid  int
	args []string
	dir  string
	err  error // why args and dir cannot be read, as for a service on Windows
}

func stopServers(s Streams, args []string, all []process, stop func(pid int) error) int {
	var role, node string
	for _, a := range args {
		switch name, value, _ := strings.Cut(a, "="); name {
		case "--process-role":
			role = value
		case "--node-id":
			node = value
		}
	}
	if role != "" && node != "" {
		s.printLine("When both node-id and process-role are provided, the value for node-id will take precedence")
		role = ""
	}
	code := 0
	for _, p := range all {
		if p.err != nil {
			fmt.Fprintf(s.Err, "process %d is not stopped, because its command line cannot be read: %s. "+
				"If it is the service, run sc.exe stop weir\n", p.pid, p.err)
			code = 1
		}
	}
	servers := slices.DeleteFunc(slices.Clone(all), func(p process) bool { return !p.serves() })
	if len(servers) == 0 {
		s.printLine("No kafka server to stop")
		return 1
	}
	for _, p := range servers {
		if role != "" || node != "" {
			settings, err := p.settings()
			if err != nil {
				fmt.Fprintf(s.Err, "process %d: %s\n", p.pid, err)
				code = 1
				continue
			}
			if node != "" && settings["node.id"] != node || role != "" && settings["process.roles"] != role {
				continue
			}
		}
		if err := stop(p.pid); err != nil {
			fmt.Fprintf(s.Err, "process %d: %s\n", p.pid, err)
			code = 1
		}
	}
	return code
}

// serves reports whether a process is a broker: weir broker, or weir without a sub-command.
func (p process) serves() bool {
	if len(p.args) == 0 || strings.TrimSuffix(filepath.Base(p.args[0]), ".exe") != "weir" {
		return false
	}
	return len(p.args) == 1 || p.args[1] == "broker" || strings.HasPrefix(p.args[1], "--") &&
		!slices.Contains([]string{"--help", "--version"}, p.args[1])
}

// settings returns the settings of a broker's properties file and command line.
func (p process) settings() (client.Properties, error) {
	file, pairs := "", []string{}
	for i := 1; i < len(p.args); i++ {
		name, value, inline := strings.Cut(p.args[i], "=")
		if !strings.HasPrefix(name, "--") {
			if p.args[i] != "broker" {
				file = p.args[i]
			}
			continue
		}
		if !inline && i+1 < len(p.args) {
			i++
			value = p.args[i]
		}
		switch name {
		case "--config":
			file = value
		case "--set", "--override":
			pairs = append(pairs, value)
		}
	}
	if file != "" && !filepath.IsAbs(file) {
		file = filepath.Join(p.dir, file)
	}
	settings, err := client.Load(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read its configuration: %w", err)
	}
	settings.Merge(client.ParsePairs(pairs))
	return settings, nil
}
