package vfs

import "io/fs"

// Unsynced is OS for data that need not survive a crash of the machine: Sync and SyncDir do
// nothing.
var Unsynced FS = unsyncedFS{OS}

// UseWindowsRules makes OS and Unsynced refuse what Windows refuses (see WindowsRules). Tests call
// it before they open files.
func UseWindowsRules() {
	OS = WindowsRules(osFS{})
	Unsynced = unsyncedFS{OS}
}

// UseSystemRules takes UseWindowsRules back, for tests that measure what a call costs.
func UseSystemRules() {
	OS = osFS{}
	Unsynced = unsyncedFS{OS}
}

// WithoutSync returns a file system like inner whose Sync and SyncDir do nothing.
func WithoutSync(inner FS) FS { return unsyncedFS{inner} }

type unsyncedFS struct{ FS }

func (u unsyncedFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func (u unsyncedFS) Create(name string) (File, error) {
	f, err := u.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func (u unsyncedFS) tryRename(from, to string) error { return TryRename(u.FS, from, to) }

func (unsyncedFS) SyncDir(string) error { return nil }

type unsyncedFile struct{ File }

func (unsyncedFile) Sync() error { return nil }
