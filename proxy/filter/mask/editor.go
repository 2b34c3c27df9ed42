package mask

// editor copies a record without the masked fields. Everything else keeps its bytes.
type editor struct {
	tracker
	hasher hasher

	in   []byte
	out  []byte
	from int   // the bytes of in before it are in out, or have been removed
	err  error // why a removed field has no new value

	readings []reading // of the current Protobuf message, after those of the messages around it

	// For texts in JSON: the changes of the current one, and the shapes of earlier ones.
	edits  []edit
	shapes [2]shape
	oldest int // index in shapes
	// A value with fields or elements was changed as a whole, which shapes cannot repeat.
	hasLargeChange bool
}

// reset begins with a record.
func (m *editor) reset(data []byte) {
	m.in = data
	m.out = m.out[:0]
	m.from = 0
	m.err = nil
	m.edits = m.edits[:0]
	m.hasLargeChange = false
}

// cut removes the bytes of the record from start to end. Its callers may append others to out.
func (m *editor) cut(start, end int) {
	m.out = append(m.out, m.in[m.from:start]...)
	m.from = end
}

// close returns the masked record, which is valid until the next reset. If nothing was
// masked, changed is false, and the result is the original.
func (m *editor) close() (masked []byte, changed bool) {
	if m.from == 0 {
		return m.in, false
	}
	m.out = append(m.out, m.in[m.from:]...)
	return m.out, true
}
