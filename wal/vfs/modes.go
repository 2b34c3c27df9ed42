package vfs

import "io/fs"

// The modes of new files that may contain credentials, and of their directories. The group keeps
// its access, because Kubernetes grants a volume to a group, and OpenShift varies the user.
const (
	PrivateFile fs.FileMode = 0o640
	PrivateDir  fs.FileMode = 0o750
)
