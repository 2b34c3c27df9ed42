package vfs

// Gate is an optional interface of an FS that must know about changes that do not pass through it,
// such as those of libraries.
//
// The kind of such an operation is Write for an append to the file at its path. It is Create for
// changes below the directory at its path that need free space, and Rename for those that need none.
type Gate interface {
	// Enter is called before the operation. An error prevents it.
	Enter(Op) error
	// Leave is called after the operation, if Enter has returned nil.
	Leave(Op)
}

// Direct runs change, which bypasses fsys. change must neither use fsys nor wait for anything but
// the disk. If fsys has a method CheckPath(string) error, that can prevent any change but an append,
// which goes to a file that is open already.
func Direct(fsys FS, op Op, change func() error) error {
	if op.Kind != Write {
		if guard, ok := fsys.(interface{ CheckPath(name string) error }); ok {
			if err := guard.CheckPath(op.Path); err != nil {
				return err
			}
		}
	}
	if gate, ok := fsys.(Gate); ok {
		if err := gate.Enter(op); err != nil {
			return err
		}
		defer gate.Leave(op)
	}
	return change()
}
