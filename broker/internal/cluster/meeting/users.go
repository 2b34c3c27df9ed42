package meeting

import (
	"context"

	"weir/security/jaas"
)

// Importer adds the SCRAM credentials of zookeeper.StoreUser to a cluster.
type Importer interface {
	CanImportUsers() bool
	ImportUser(ctx context.Context, credentials []byte) error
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
