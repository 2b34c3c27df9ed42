package raft

import "weir/controller"

// LastKnown returns the newest image of a node, like Image. A node that has just started has no
// image until it hears from a leader, but may need to log in to the leader first. Until then
// LastKnown returns an image of the cluster id, brokers, SCRAM credentials and ACLs in the node's
// directory. The last of them may never have been committed, so the image is only good for finding
// and recognizing other nodes.
func (n *Node) LastKnown() *controller.Image {
	if n.knownImage != nil && n.AppliedIndex() < n.knownImage.Offset {
		return n.knownImage
	}
	return n.Image()
}

// newKnownImage returns an image of the records that readState found up to the entry last, or nil.
func newKnownImage(records []controller.Record, last uint64) *controller.Image {
	if len(records) == 0 {
		return nil
	}
	img, _, err := controller.Merge(controller.NewImage(), records, int64(last), 0)
	if err != nil {
		return nil // Raft finds the same error when it applies the log
	}
	return img
}
