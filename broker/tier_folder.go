package broker

import (
	"context"

	"weir/protocol"
)

// noteFolder notes in the folder of tiered storage that this broker uses it. It is called before
// this broker registers, so that brokers that see the registration also find the note.
func (b *Broker) noteFolder() error {
	if b.tierFolder == nil || !b.settings.HasRole("broker") {
		return nil
	}
	ids, _ := b.dirs.IDs(b.replicas.Dirs(false))
	own := make([]protocol.UUID, len(ids))
	for i, id := range ids {
		own[i] = id
	}
	return b.tierFolder.AddUser(own)
}

// reportOtherFolders logs an error for each running broker that does not use the same folder for
// tiered storage. It is called after this broker is unfenced. If two brokers start at the same
// time, the newest metadata then shows at least one of them the other.
func (b *Broker) reportOtherFolders(ctx context.Context) {
	if b.tierFolder == nil {
		return
	}
	img, err := b.newestMetadata(ctx)
	if err != nil {
		b.log.Warn("cannot verify that all brokers share the tiered storage directory", "error", err)
		return
	}
	for _, other := range img.Brokers() {
		if other.ID != b.nodeID && img.Active(other.ID) && b.tierFolder.Lacks(other.LogDirs) {
			b.log.Error("another broker does not share the tiered storage directory, so neither can read the other's "+
				"remote records: use a disk that all brokers share, "+
				"or S3", "folder", b.tierFolder.String(), "broker", other.ID)
		}
	}
}
