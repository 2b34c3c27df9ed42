package services

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/rpk"
	"weir/config"
	"weir/internal/report/status"
)

// listenForRPK opens Redpanda's admin port if the broker replaces Redpanda, and otherwise returns nil.
func listenForRPK(s *config.Static, now *Embedded, environ []string, log *slog.Logger) *rpk.Admin {
	redpanda, err := container.ReadRedpanda(environ, s)
	if err != nil {
		log.Warn("cannot serve Redpanda's Admin API", "error", err.Error())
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
