package node

import (
	"context"
	"slices"
	"sync/atomic"

	"weir/broker/internal/remote/mirror"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/coordinators"
	"weir/broker/internal/request/login"
	"weir/broker/internal/request/server"
	"weir/broker/metrics"
	"weir/config"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/membership/stream"
)

// serving owns what faces clients: listeners, authentication, request handlers and coordinators. A
// field is nil until it is started.
type serving struct {
	*run
	storage *storage
	cluster *cluster

	authorizer  api.Authorizer
	logins      *login.Logins
	listeners   []*server.Listener
	server      *server.Server
	api         *api.Server
	groups      *coordinators.Groups
	txns        *coordinators.Txns
	shares      *coordinators.Shares
	shareGroups *coordinators.ShareGroups
	changes     *metrics.Changes
	follower    *mirror.Follower
	endOffsets  *peer.Pool  // asks other brokers where their partitions end
	started     atomic.Bool // all parts exist
}

// listen reads the security configs, and opens the listeners.
func (sv *serving) listen(ctx context.Context) (err error) {
	if err := sv.openSecurity(); err != nil {
		return err
	}
	if sv.logins, err = login.Open(ctx, login.Config{
		Settings: sv.settings,
		File:     sv.cfg.LoginFile,
		Log:      sv.log,
		Now:      sv.cfg.Now,
	}); err != nil {
		return err
	}
	sv.incarnation = sv.logins.Incarnation()
	sv.tasks.start(func() { sv.logins.WarnOfExpiry(sv.ctx) })
	if sv.listeners, err = server.Listen(sv.ctx, sv.settings, sv.cfg.Listen); err != nil {
		return err
	}
	for _, l := range sv.listeners {
		sv.endpoints = append(sv.endpoints, l.Endpoint)
	}
	return nil
}

// openSecurity reads the settings for authorization. This is one of the first steps of a start, so
// that a broker with an invalid setting never serves clients.
func (sv *serving) openSecurity() error {
	authorizer, warning, err := api.NewAuthorizer(sv.settings, func() *controller.Image {
		return sv.cluster.raft.Image()
	})
	if warning != "" {
		sv.log.Warn(warning)
	}
	sv.authorizer = authorizer
	return err
}

// acceptConnections starts to accept connections. It answers other nodes at once. Clients wait
// until serveClients is called.
func (sv *serving) acceptConnections() {
	sv.server = server.Start(server.Config{
		Budget:    sv.budget,
		SharedTap: sv.cfg.Tap,
		Settings:  sv.settings,
		Listeners: sv.listeners,
		Logins:    sv.logins,
		Log:       sv.log,
		Now:       sv.cfg.Now,
		Audit:     sv.audit,
		Spans:     sv.cfg.Spans,
		Streams: server.Streams{
			OnControllers: slices.ContainsFunc(sv.endpoints, func(l config.Listener) bool {
				return l.Controller
			}),
			Keyed:  sv.settings.IsSet("cluster.key"),
			Prefix: stream.Prefix,
			Accept: sv.cluster.calls.Accept,
			Deny:   sv.cluster.calls.Deny,
		},
	})
}

func (sv *serving) closeListeners() {
	for _, l := range sv.listeners {
		_ = l.Close() // a crash has closed it already
	}
}

// disconnect closes the connections of clients and coordinators, and waits for the requests.
func (sv *serving) disconnect() {
	if sv.txns != nil {
		sv.endOffsets.Close()
		sv.txns.Disconnect()
		sv.shares.Disconnect()
		sv.shareGroups.Disconnect()
	}
	if sv.server != nil {
		sv.server.Close()
	}
	if sv.logins != nil {
		sv.logins.Close()
	}
}
