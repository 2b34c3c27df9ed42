package replica

import "weir/wal"

// walStore implements Store with a wal.Dir.
type walStore struct{ *wal.Dir }

// OpenWAL opens a log directory on disk. It returns the errors of wal.OpenDir.
func OpenWAL(d DirConfig, o wal.Options) (Store, error) {
	dir, err := wal.OpenDir(d.Path, o)
	if err != nil {
		return nil, err
	}
	return walStore{dir}, nil
}

// Log implements Store.
func (s walStore) Log(name string) (Log, error) {
	l, err := s.Dir.Log(name)
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Size implements Store.
func (s walStore) Size(name string) (int64, error) {
	l, err := s.Dir.Log(name)
	if err != nil {
		return 0, err
	}
	return l.Size(), nil
}
