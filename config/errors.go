package config

// InvalidConfig is an error that Kafka answers with INVALID_CONFIG. Clients see the message, which
// is Kafka's.
type InvalidConfig struct{ Message string }

func (e *InvalidConfig) Error() string { return e.Message }

// InvalidRequest is an error that Kafka answers with INVALID_REQUEST. Clients see the message,
// which is Kafka's.
type InvalidRequest struct{ Message string }

func (e *InvalidRequest) Error() string { return e.Message }

// BadValue is a value that keeps a broker from starting.
type BadValue struct {
	Key, Value string // Value has no secrets: see Redact
	Allowed    string // describes the valid values, for example "an integer of at least 1"
	Origin     string // "default", "--set", or the name of a file or variable
}

func (e *BadValue) Error() string {
	s := e.Key + "=" + e.Value + ": must be " + e.Allowed
	switch {
	case e.Origin == "":
		return s
	case e.Origin == "default" && e.Value == "":
		return s + " (not set)"
	case e.Origin == "default":
		return s + " (the default)"
	}
	return s + " (set by " + e.Origin + ")"
}
