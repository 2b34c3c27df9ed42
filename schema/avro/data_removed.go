package avro

import "slices"

// AppendRemoved appends the value of a field that has lost its own: null if its type has null, else
// its default, else the zero value of the type.
func (f *Field) AppendRemoved(out []byte) ([]byte, error) {
	w := &dataWriter{out: out}
	hasNull := f.Type.Kind == Union && slices.ContainsFunc(f.Type.Items, (*Type).isNull)
	if !hasNull && (&printer{}).fitsOwn(f) && w.writeDefault(f.Type, f.value) == nil {
		return w.out, nil
	}
	return f.Type.AppendZero(out)
}

func (t *Type) isNull() bool { return t.Kind == Null }

// AppendZero appends the zero value of a type: null if the type has it, 0, false, the first symbol,
// or an empty text, array or map. A record has the values of AppendZero.
func (t *Type) AppendZero(out []byte) ([]byte, error) {
	w := &dataWriter{out: out}
	err := w.writeZero(t, nil)
	return w.out, err
}

// writeZero appends a zero value inside the records around it.
func (w *dataWriter) writeZero(t *Type, around []*Definition) error {
	switch t.Kind {
	case Boolean, Int, Long, Enum, String, Bytes, Array, Map:
		w.out = append(w.out, 0)
	case Float:
		w.out = append(w.out, make([]byte, 4)...)
	case Double:
		w.out = append(w.out, make([]byte, 8)...)
	case Fixed:
		w.out = append(w.out, make([]byte, t.Size)...)
	case Union:
		return w.writeZeroBranch(t, around)
	case Record:
		if slices.Contains(around, t.Definition) {
			return refuse("%s is infinitely recursive", t.Name)
		}
		around = append(around, t.Definition)
		for i := range t.Fields {
			if err := w.writeZero(t.Fields[i].Type, around); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeZeroBranch appends null, or else the first branch that has a zero value.
func (w *dataWriter) writeZeroBranch(t *Type, around []*Definition) error {
	if i := slices.IndexFunc(t.Items, (*Type).isNull); i >= 0 {
		w.writeLong(int64(i))
		return nil
	}
	err := refuse("A union without types has no values")
	start := len(w.out)
	for i, branch := range t.Items {
		w.out = w.out[:start]
		w.writeLong(int64(i))
		if err = w.writeZero(branch, around); err == nil {
			return nil
		}
	}
	return err
}

// writeDefault appends a default that fits its type. The default of a union is one of its first
// branch.
func (w *dataWriter) writeDefault(t *Type, v *Value) error {
	switch t.Kind {
	case Union:
		w.writeLong(0)
		return w.writeDefault(t.Items[0], v)
	case Array, Map:
		return w.writeBlock(v, func(i int) error {
			if t.Kind == Map {
				w.writeText(v.names[i])
			}
			return w.writeDefault(t.Items[0], &v.items[i])
		})
	case Record:
		for i := range t.Fields {
			f := &t.Fields[i]
			member := v.member(f.Name)
			if member == nil {
				member = f.value
			}
			if err := w.writeDefault(f.Type, member); err != nil {
				return err
			}
		}
		return nil
	}
	return w.writeScalar(t, v)
}
