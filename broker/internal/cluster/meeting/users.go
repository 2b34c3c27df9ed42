package meeting

import (
	"context"
	"strings"
	"time"

	"weir/security/jaas"
)

// Importer adds the SCRAM credentials of zookeeper.StoreUser to a cluster.
type Importer interface {
	CanImportUsers() bool
	ImportUser(ctx context.Context, credentials []byte) error
	// IsConfirmed reports whether the node has its cluster's metadata for good, which HasUser needs.
	IsConfirmed() bool
	HasUser(name string) bool
}

// ImportUsers imports the credentials that wait in ZooKeeper. It returns false if they wait for the active controller,
// which this node may become.
func (p *Place) ImportUsers(ctx context.Context) (isDone bool) {
	if p.session == nil || p.users == nil {
		return true
	}
	names, _ := p.session.Users(ctx) // after an error, the next session tries again
	if len(names) == 0 || !p.users.CanImportUsers() {
		return len(names) == 0
	}
	secret, _ := jaas.ZooKeeperSecret(p.loginFile) // without one, TakeUser reports protected credentials
	for _, name := range names {
		credentials, err := p.session.TakeUser(ctx, name, secret)
		if credentials != nil {
			err = p.users.ImportUser(ctx, credentials)
		}
		if err != nil {
			p.log.Warn("cannot import a SCRAM user from ZooKeeper: create it again with kafka-configs. The tool and the brokers "+
				"need the same section Client in their JAAS files, or none", "znode", name, "error", err.Error())
		}
	}
	return true
}

const (
	// userCheckPause is short, because an init container can add users after the broker has started.
	userCheckPause = 10 * time.Second
	// failedUserCheckPause is long, because a list that exceeds the size limit of a response ends the session.
	failedUserCheckPause = 10 * time.Minute
)

// reportKafkaUsers logs, once each, the users that Kafka's own tool has stored in ZooKeeper and that the cluster lacks.
// It returns when to call it again.
func (p *Place) reportKafkaUsers(ctx context.Context) time.Duration {
	if p.users == nil {
		return userCheckPause
	}
	if !p.users.IsConfirmed() {
		return reconnectPause
	}
	if wait := time.Until(p.nextUserCheck); wait > 0 {
		return wait
	}
	seen := map[string]bool{}
	missing, err := p.session.KafkaUsers(ctx, func(name string) bool {
		seen[name] = true
		return !p.seenUsers[name] && !p.users.HasUser(name)
	})
	if err != nil {
		p.log.Debug("cannot read ZooKeeper's /config/users", "error", err.Error())
		p.nextUserCheck = time.Now().Add(failedUserCheckPause)
		return failedUserCheckPause
	}
	if p.seenUsers = seen; len(missing) > 0 {
		p.log.Warn("ZooKeeper's /config/users has users who cannot authenticate, because Weir does not import what Apache Kafka's tools "+
			"store there: create them with Weir's kafka-configs, as by giving the init container Weir's image, or with weir users add",
			"users", strings.Join(missing, ","))
	}
	return userCheckPause
}
