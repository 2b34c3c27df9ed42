package wal

// SetAsideForResync is SetAside for a replica that must copy its records again. The empty log that
// follows has HintShortened, so that it never counts as complete, also after a crash at any step.
func (d *Dir) SetAsideForResync(name string) (path string, err error) {
	return d.setAside(name, func(name string) error {
		st := state{hints: withHint(nil, HintShortened, 1)}
		if err := d.journal.writeStates(map[string]state{name: st}); err != nil {
			return err
		}
		return d.journal.sync()
	})
}
