package client

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/java"
	"weir/protocol"
)

// QuotaEntity is the entity that a quota applies to. It maps the types user, client-id and ip to
// names. A nil name stands for the default entity.
type QuotaEntity map[string]*string

// Quotas are the quotas of an entity.
type Quotas struct {
	Entity QuotaEntity
	Values []Quota
}

// Quota is a value of a quota.
type Quota struct {
	Name  string
	Value float64
}

// QuotaFilter selects the entities of DescribeQuotas. A nil name selects all entities of the type,
// and an empty name selects the default entity.
type QuotaFilter struct {
	Type string
	Name *string
}

// DescribeQuotas returns the quotas of entities that have exactly the types of the filters.
func (c *Client) DescribeQuotas(ctx context.Context, filters []QuotaFilter) ([]Quotas, error) {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Strict = true
	for _, f := range filters {
		part := kmsg.NewDescribeClientQuotasRequestComponent()
		part.EntityType = f.Type
		part.Match = f.Name
		switch {
		case f.Name == nil:
			part.MatchType = kmsg.QuotasMatchTypeAny
		case *f.Name == "":
			part.MatchType = kmsg.QuotasMatchTypeDefault
			part.Match = nil
		}
		req.Components = append(req.Components, part)
	}
	answer, err := c.Call(ctx, "describeClientQuotas", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeClientQuotasResponse)
	if err := Failure(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	all := make([]Quotas, 0, len(resp.Entries))
	for _, e := range resp.Entries {
		q := Quotas{Entity: QuotaEntity{}}
		for _, part := range e.Entity {
			q.Entity[part.Type] = part.Name
		}
		for _, value := range e.Values {
			q.Values = append(q.Values, Quota{value.Key, value.Value})
		}
		HashOrderFunc(q.Values, max(1, len(q.Values)), func(quota Quota) int32 { return java.HashCode(quota.Name) })
		all = append(all, q)
	}
	HashOrderFunc(all, max(1, len(all)), func(q Quotas) int32 { return q.Entity.hashCode() })
	return all, nil
}

// hashCode returns the hash code of Java's ClientQuotaEntity.
func (e QuotaEntity) hashCode() int32 {
	sum := int32(0)
	for kind, name := range e {
		h := java.HashCode(kind)
		if name != nil {
			h ^= java.HashCode(*name)
		}
		sum += h
	}
	return 31 + sum
}

// AlterQuotas sets and removes quotas of an entity.
func (c *Client) AlterQuotas(ctx context.Context, entity QuotaEntity, set map[string]float64, remove []string) error {
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	for kind, name := range entity {
		part := kmsg.NewAlterClientQuotasRequestEntryEntity()
		part.Type = kind
		part.Name = name
		entry.Entity = append(entry.Entity, part)
	}
	slices.SortFunc(entry.Entity, func(a, b kmsg.AlterClientQuotasRequestEntryEntity) int {
		return cmp.Compare(a.Type, b.Type)
	})
	for name, value := range set {
		op := kmsg.NewAlterClientQuotasRequestEntryOp()
		op.Key = name
		op.Value = value
		entry.Ops = append(entry.Ops, op)
	}
	slices.SortFunc(entry.Ops, func(a, b kmsg.AlterClientQuotasRequestEntryOp) int { return cmp.Compare(a.Key, b.Key) })
	for _, name := range remove {
		op := kmsg.NewAlterClientQuotasRequestEntryOp()
		op.Key = name
		op.Remove = true
		entry.Ops = append(entry.Ops, op)
	}
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = append(req.Entries, entry)
	answer, err := c.Call(ctx, "alterClientQuotas", req)
	if err != nil {
		return err
	}
	for _, e := range answer.(*kmsg.AlterClientQuotasResponse).Entries {
		if err := Failure(e.ErrorCode, e.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// Password is a password for a SCRAM credential.
type Password struct {
	Text       string
	Iterations int
}

// SCRAM returns the number of a mechanism, or 0 if the name is not a SCRAM mechanism.
func SCRAM(name string) kadm.ScramMechanism {
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		if m.String() == name {
			return m
		}
	}
	return 0
}

// AlterCredentials sets and removes SCRAM credentials of a user, by the names of the mechanisms.
func (c *Client) AlterCredentials(ctx context.Context, user string, set map[string]Password, remove []string) error {
	if err := c.brokersOnly(); err != nil {
		return err
	}
	if err := checkCredentials(set, remove); err != nil {
		return err
	}
	var deleted []kadm.DeleteSCRAM
	for _, m := range remove {
		deleted = append(deleted, kadm.DeleteSCRAM{User: user, Mechanism: SCRAM(m)})
	}
	var upserted []kadm.UpsertSCRAM
	for m, p := range set {
		upserted = append(upserted, kadm.UpsertSCRAM{User: user, Mechanism: SCRAM(m), Iterations: int32(p.Iterations),
			Password: p.Text})
	}
	var results kadm.AlteredUserSCRAMs
	err := c.callAdmin(ctx, "alterUserScramCredentials", func(ctx context.Context, admin *kadm.Client) (err error) {
		results, err = admin.AlterUserSCRAMs(ctx, deleted, slices.Clone(upserted)) // kadm modifies them
		return err
	})
	if err != nil {
		return err
	}
	for _, r := range results {
		if r.Err != nil {
			e := unavailable("alterUserScramCredentials", r.Err)
			if exception, ok := e.(*Exception); ok && r.ErrMessage != "" {
				exception.Message, exception.Cause = r.ErrMessage, nil // the cause has only the code
			}
			return e
		}
	}
	return nil
}

// checkCredentials rejects what kadm would not send. Its own errors look like those of a connection,
// and would be retried.
func checkCredentials(set map[string]Password, remove []string) error {
	for _, m := range append(slices.Collect(maps.Keys(set)), remove...) {
		switch p, isSet := set[m]; {
		case SCRAM(m) == 0:
			return Failure(int16(protocol.UnsupportedSaslMechanism), new("Unknown SCRAM mechanism"))
		case isSet && p.Text == "":
			return Failure(int16(protocol.UnacceptableCredential), new("Password must not be empty"))
		case p.Iterations != 0 && (p.Iterations < 4096 || p.Iterations > 16384):
			return Failure(int16(protocol.UnacceptableCredential), new("Iterations must be from 4096 to 16384"))
		}
	}
	return nil
}

// UserCredentials are the SCRAM credentials of a user, as kafka-configs prints them.
type UserCredentials struct {
	Name        string
	Credentials []string
	Err         error
}

// DescribeCredentials returns the SCRAM credentials of users, or of all users that have any.
func (c *Client) DescribeCredentials(ctx context.Context, users []string) ([]UserCredentials, error) {
	resp, err := c.describeCredentials(ctx, users)
	if err != nil {
		return nil, err
	}
	var all []UserCredentials
	for _, r := range resp.Results {
		if protocol.Code(r.ErrorCode) == protocol.ResourceNotFound {
			continue
		}
		u := UserCredentials{Name: r.User, Err: Failure(r.ErrorCode, r.ErrorMessage)}
		for _, i := range r.CredentialInfos {
			u.Credentials = append(u.Credentials, kadm.ScramMechanism(i.Mechanism).String()+"=iterations="+
				itoa(i.Iterations))
		}
		all = append(all, u)
	}
	return all, nil
}

// NodeUsers returns the users as which the brokers log in to each other with SCRAM. It returns none
// if the brokers do not say so, because they are not Weir's or because the client may not know.
func (c *Client) NodeUsers(ctx context.Context) []string {
	resp, err := c.describeCredentials(ctx, []string{""}) // no user has this name
	if err != nil {
		return nil
	}
	return protocol.NodeUsers(resp)
}

func (c *Client) describeCredentials(
	ctx context.Context, users []string,
) (*kmsg.DescribeUserSCRAMCredentialsResponse, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range users {
		u := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
		u.Name = name
		req.Users = append(req.Users, u)
	}
	answer, err := c.Call(ctx, "describeUserScramCredentials", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeUserSCRAMCredentialsResponse)
	return resp, Failure(resp.ErrorCode, resp.ErrorMessage)
}
