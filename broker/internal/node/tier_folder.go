package node

import (
	"context"

	"weir/protocol"
)

// noteFolder notes in the folder of tiered storage that this broker uses it. It is called before
// this broker registers, so that brokers that see the registration also find the note.
func (st *storage) noteFolder() error {
	if st.tierFolder == nil || !st.settings.HasRole("broker") {
		return nil
	}
	ids, _ := st.dirs.IDs(st.replicas.Dirs(false))
	own := make([]protocol.UUID, len(ids))
	for i, id := range ids {
		own[i] = id
	}
	return st.tierFolder.AddUser(own)
}

// reportOtherFolders logs an error for each running broker that does not use the same folder for
// tiered storage. It is called after this broker is unfenced. If two brokers start at the same
// time, the newest metadata then shows at least one of them the other.
func (cl *cluster) reportOtherFolders(ctx context.Context) {
	if cl.storage.tierFolder == nil {
		return
	}
	img, err := cl.newestMetadata(ctx)
	if err != nil {
		cl.log.Warn("cannot verify that all brokers share the tiered storage directory", "error", err)
		return
	}
	for _, other := range img.Brokers() {
		if other.ID != cl.nodeID && img.Active(other.ID) && cl.storage.tierFolder.Lacks(other.LogDirs) {
			cl.log.Error("another broker does not share the tiered storage directory, so neither can read the other's "+
				"remote records: use a disk that all brokers share, "+
				"or S3", "folder", cl.storage.tierFolder.String(), "broker", other.ID)
		}
	}
}
