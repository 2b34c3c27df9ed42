package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/rpk"
)

// rpkArguments returns rpk's arguments if the program was called as rpk, or with rpk as the first
// argument. rpk is not one of tools.All, because install-commands must not shadow the real one.
func rpkArguments(args []string) (_ []string, ok bool) {
	if strings.TrimSuffix(filepath.Base(args[0]), ".exe") == "rpk" {
		return args[1:], true
	}
	if len(args) > 1 && args[1] == "rpk" {
		return args[2:], true
	}
	return nil, false
}

func runRPK(args []string, p process) int {
	return rpk.Run(context.Background(), args, rpk.Process{
		Streams: commands.Streams{In: p.in, Out: p.out, Err: p.err},
		Environ: p.environ,
		Version: versionLine(),
		RunBroker: func(environ []string) int {
			// kafka-storage, with which the broker creates its first users, reads the process's variables.
			for _, variable := range environ {
				name, value, _ := strings.Cut(variable, "=")
				_ = os.Setenv(name, value) // fails only for names that no config has
			}
			p.environ = environ
			return run([]string{"broker"}, p)
		},
	})
}
