package controller

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"hash"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// The iterations that a SCRAM credential may have.
const (
	minSCRAMIterations = 4096
	maxSCRAMIterations = 16384
)

// scramLevel is the first level of metadata.version with SCRAM credentials, 3.5-IV2.
const scramLevel = 11

// scramHash returns the hash function of a mechanism, or nil if the mechanism does not exist.
func scramHash(mechanism int8) func() hash.Hash {
	switch mechanism {
	case 1:
		return sha256.New
	case 2:
		return sha512.New
	}
	return nil
}

// scramChange is what a request asks for one user. Kafka allows one change of a user in a request.
type scramChange struct {
	outcome
	record Record
}

// alterSCRAM decides AlterUserScramCredentials (KIP-554).
func alterSCRAM(in Input, q *kmsg.AlterUserSCRAMCredentialsRequest) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	changes := map[string]*scramChange{}
	var order []string
	note := func(user string, decide func() scramChange) {
		old := changes[user]
		switch {
		case old == nil:
			user = clone(user)
			var c scramChange
			if in.Image.Feature(MetadataVersion) < scramLevel {
				c.outcome = outcome{
					protocol.UnsupportedVersion,
					"The current metadata.version does not support SCRAM",
				}
			}
			if !c.failed() {
				c = decide()
			}
			changes[user] = &c
			order = append(order, user)
		case !old.failed():
			*old = scramChange{
				outcome: outcome{
					protocol.DuplicateResource,
					"A user credential cannot be altered twice in the same request",
				},
			}
		}
	}
	for i := range q.Deletions {
		note(q.Deletions[i].Name, func() scramChange {
			return deleteSCRAM(in.Image, &q.Deletions[i])
		})
	}
	for i := range q.Upsertions {
		note(q.Upsertions[i].Name, func() scramChange { return setSCRAM(&q.Upsertions[i]) })
	}
	var records []Record
	for _, user := range order {
		c := changes[user]
		if c.record != nil {
			records = append(records, c.record)
		}
		r.Results = append(r.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
			User:         user,
			ErrorCode:    int16(c.code),
			ErrorMessage: c.messageOrNil(),
		})
	}
	if len(records) > MaxRecordsPerUserOp {
		for i := range r.Results {
			r.Results[i].ErrorCode = int16(tooManyRecords.code)
			r.Results[i].ErrorMessage = tooManyRecords.messageOrNil()
		}
		return r, nil
	}
	return r, in.Image.withSecurityFeature(records)
}

func checkSCRAM(user string, mechanism int8) outcome {
	switch {
	case user == "":
		return outcome{protocol.UnacceptableCredential, "Username must not be empty"}
	case scramHash(mechanism) == nil:
		return outcome{protocol.UnsupportedSaslMechanism, "Unknown SCRAM mechanism"}
	}
	return outcome{}
}

func deleteSCRAM(m *Image, q *kmsg.AlterUserSCRAMCredentialsRequestDeletion) scramChange {
	if o := checkSCRAM(q.Name, q.Mechanism); o.failed() {
		return scramChange{outcome: o}
	}
	if _, ok := m.SCRAMCredential(q.Name, q.Mechanism); !ok {
		return scramChange{
			outcome: outcome{
				protocol.ResourceNotFound,
				"Attempt to delete a user credential that does not exist",
			},
		}
	}
	return scramChange{record: &RemoveSCRAMRecord{clone(q.Name), q.Mechanism}}
}

// setSCRAM stores the keys that a broker needs to check a password. It does not store the salted
// password from the request, because anybody could log in with it.
func setSCRAM(q *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) scramChange {
	o := checkSCRAM(q.Name, q.Mechanism)
	switch {
	case o.failed():
	case q.Iterations < minSCRAMIterations:
		o = outcome{protocol.UnacceptableCredential, "Too few iterations"}
	case q.Iterations > maxSCRAMIterations:
		o = outcome{protocol.UnacceptableCredential, "Too many iterations"}
	}
	if o.failed() {
		return scramChange{outcome: o}
	}
	return scramChange{
		record: SaltedSCRAMRecord(clone(q.Name), q.Mechanism, q.Salt, q.Iterations,
			q.SaltedPassword),
	}
}

// SaltedSCRAMRecord returns the credential of a user whose password was salted by the client.
func SaltedSCRAMRecord(
	user string, mechanism int8, salt []byte, iterations int32, salted []byte,
) *SCRAMRecord {
	newHash := scramHash(mechanism)
	key := func(text string) []byte {
		h := hmac.New(newHash, salted)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	stored := newHash()
	stored.Write(key("Client Key"))
	return &SCRAMRecord{user, mechanism, SCRAMCredential{
		Salt:       string(salt),
		StoredKey:  string(stored.Sum(nil)),
		ServerKey:  string(key("Server Key")),
		Iterations: iterations,
	}}
}

// NewSCRAMRecord returns the credential of a user with a password.
func NewSCRAMRecord(
	user string, mechanism int8, salt []byte, iterations int32, password string,
) (*SCRAMRecord, error) {
	newHash := scramHash(mechanism)
	salted, err := pbkdf2.Key(newHash, password, salt, int(iterations), newHash().Size())
	if err != nil {
		return nil, err
	}
	return SaltedSCRAMRecord(user, mechanism, salt, iterations, salted), nil
}
