package protocol

import "strconv"

// String returns Kafka's name of the code, such as NOT_LEADER_OR_FOLLOWER.
func (c Code) String() string {
	if s, ok := codeNames[c]; ok {
		return s
	}
	return "UNKNOWN_CODE_" + strconv.Itoa(int(c))
}

// FindCode returns the error with Kafka's name, such as NOT_LEADER_OR_FOLLOWER.
func FindCode(name string) (Code, bool) {
	for c, known := range codeNames {
		if known == name && c != None {
			return c, true
		}
	}
	return None, false
}

// Error implements error. None means success, so never return it as an error.
func (c Code) Error() string { return c.String() }

// Retriable reports whether a client may repeat the request after this code.
func (c Code) Retriable() bool { return retriable[c] }
