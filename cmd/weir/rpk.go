package main

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/status"
	"weir/cmd/weir/commands"
	"weir/cmd/weir/internal/rpk"
	"weir/config"
	"weir/container"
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

// listenForRPK opens Redpanda's admin port if the broker replaces Redpanda, and otherwise returns nil.
func listenForRPK(s *config.Static, now *running, environ []string, log *slog.Logger) *rpk.Admin {
	redpanda, err := container.ReadRedpanda(environ, s)
	if err != nil {
		log.Warn("Redpanda's admin port stays closed", "error", err.Error())
	}
	if redpanda == nil || !s.HasRole("broker") {
		return nil
	}
	for _, warning := range redpanda.Warnings {
		log.Warn(warning)
	}
	listeners, _ := s.Listeners() // Resolve has checked them
	return rpk.ListenAdmin(rpk.AdminConfig{
		Addresses:    redpanda.AdminAddresses,
		RequiresAuth: redpanda.AdminRequiresAuth,
		HidesTopics:  !now.entry.Methods().Anonymous || now.entry.hasAuthorizer(),
		Listeners:    listeners,
		Environ:      environ,
		Log:          log,
		Started:      now.started,
		CheckServing: func() error { return now.Load().CheckServing() },
		ReadStatus: func(ctx context.Context) (*status.Cluster, error) {
			options, err := connectToOwn(now)
			if err != nil {
				return nil, err
			}
			own, err := kgo.NewClient(append(options, kgo.ClientID("redpanda-admin"))...)
			if err != nil {
				return nil, err
			}
			defer own.Close()
			return rpk.ReadStatus(ctx, own.SeedBrokers()[0])
		},
	})
}
