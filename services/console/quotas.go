package console

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/client"
	"weir/config"
)

// quotaKind is something that a quota limits.
type quotaKind struct{ Name, Title, Unit string }

// quotaKinds are all quotas of Kafka.
var quotaKinds = []quotaKind{
	{"producer_byte_rate", "produce", "bytes per second"},
	{"consumer_byte_rate", "fetch", "bytes per second"},
	{"request_percentage", "requests", "% of a thread's time"},
	{"controller_mutation_rate", "controller mutations", "partitions per second"},
	{"connection_creation_rate", "connection rate", "connections per second"},
}

func kindOfQuota(name string) quotaKind {
	if i := slices.IndexFunc(quotaKinds, func(k quotaKind) bool { return k.Name == name }); i >= 0 {
		return quotaKinds[i]
	}
	return quotaKind{name, name, ""}
}

// quotaRow is a quota of users, clients or addresses. A "*" stands for all that have no quota of
// their own, and "" for a part of the entity that does not matter.
type quotaRow struct {
	User, Client, IP string
	quotaKind
	Value float64
}

// Text is the value of the quota with its unit.
func (q quotaRow) Text() string {
	if isSize(q.Name) {
		return size(int64(q.Value)) + " per second"
	}
	text := strconv.FormatFloat(q.Value, 'f', -1, 64)
	return text + " " + q.Unit
}

// fields identify the quota in a form or a query.
func (q quotaRow) fields() url.Values {
	return url.Values{"user": {q.User}, "client": {q.Client}, "ip": {q.IP}, "limit": {q.Name}}
}

// DeleteLink returns the address of the page that asks whether to remove the quota.
func (q quotaRow) DeleteLink() string { return "/quotas/delete?" + q.fields().Encode() }

// entity says to whom the quota applies.
func (q quotaRow) entity() string {
	var parts []string
	for _, part := range [][2]string{{"user", q.User}, {"client ID", q.Client}, {"IP address", q.IP}} {
		if kind, name := part[0], part[1]; name == "*" {
			parts = append(parts, "the default "+kind)
		} else if name != "" {
			parts = append(parts, kind+" "+safe(name))
		}
	}
	return strings.Join(parts, " with ")
}

type quotasPage struct {
	form
	Rows     []quotaRow
	Headings []heading
	Kinds    []quotaKind
}

var quotaColumns = []column[quotaRow]{
	textColumn("user", "User", func(q *quotaRow) string { return q.User }),
	textColumn("client", "Client ID", func(q *quotaRow) string { return q.Client }),
	textColumn("ip", "IP address", func(q *quotaRow) string { return q.IP }),
	textColumn("limit", "Quota", func(q *quotaRow) string { return q.Title }),
	numberColumn("value", "Limit", func(q *quotaRow) float64 { return q.Value }),
}

func showQuotas(k *cluster, r *http.Request, f form) (*page, error) {
	p := &quotasPage{form: f, Kinds: quotaKinds}
	all, err := k.admin.DescribeClientQuotas(r.Context(), false, nil)
	if err != nil {
		return nil, err
	}
	for _, quota := range all {
		var row quotaRow
		for _, part := range quota.Entity {
			name := "*"
			if part.Name != nil {
				name = *part.Name
			}
			switch part.Type {
			case "user":
				row.User = name
			case "client-id":
				row.Client = name
			case "ip":
				row.IP = name
			}
		}
		for _, v := range quota.Values {
			row.quotaKind, row.Value = kindOfQuota(v.Key), v.Value
			p.Rows = append(p.Rows, row)
		}
	}
	p.Headings = sortRows(r, "sort", p.Rows, quotaColumns)
	return &page{Template: "quotas", Title: "Quotas", Section: "quotas", Data: p}, nil
}

func confirmQuotaRemoval(k *cluster, r *http.Request) (*page, error) {
	list, err := showQuotas(k, r, form{})
	if err != nil {
		return nil, err
	}
	query := r.URL.Query()
	for _, row := range list.Data.(*quotasPage).Rows {
		if fields := row.fields(); maps.EqualFunc(fields, query, slices.Equal) {
			fields.Set("action", "delete")
			q := &question{Text: "Remove this quota?",
				Details: []string{"The " + row.Title + " quota of " + row.entity() + " is " + row.Text() + "."},
				Confirm: confirmation{Action: "/quotas", Fields: fields, Button: "Remove the quota", Danger: true,
					Cancel: "/quotas"}}
			return q.page("quotas"), nil
		}
	}
	return nil, notFound("This quota does not exist.")
}

// changeQuota sets or removes a quota.
func changeQuota(k *cluster, r *http.Request) (string, error) {
	entity := client.QuotaEntity{}
	for kind, field := range map[string]string{"user": "user", "client-id": "client", "ip": "ip"} {
		switch name := nameField(r, field); name {
		case "":
		case "*":
			entity[kind] = nil
		default:
			entity[kind] = &name
		}
	}
	if len(entity) == 0 {
		return "", invalid("Enter a user, a client ID or an IP address. The name * sets the default quota.")
	}
	limit := r.PostFormValue("limit")
	before, isKnown := k.findQuota(r.Context(), entity, limit)
	if r.PostFormValue("action") == "delete" {
		return "/quotas?done=" + doneUnless(isKnown && before == 0, "unquota"),
			k.AlterQuotas(r.Context(), entity, nil, []string{limit})
	}
	typed := withoutSuffix(r.PostFormValue("value"), kindOfQuota(limit).Unit, "per second", "%")
	value, err := strconv.ParseFloat(config.ParseAmount(limit, typed), 64)
	if err != nil || !(value > 0) {
		return "", invalid("Enter a limit: a number such as 20, or 10MB for bytes.")
	}
	return "/quotas?done=" + doneUnless(before == value, "quota"),
		k.AlterQuotas(r.Context(), entity, map[string]float64{limit: value}, nil)
}

// findQuota returns the value of a quota of exactly this entity, or 0 if it has none.
func (c *cluster) findQuota(ctx context.Context, entity client.QuotaEntity, name string) (value float64, isKnown bool) {
	var filters []client.QuotaFilter
	for kind, name := range entity {
		filters = append(filters, client.QuotaFilter{Type: kind, Name: cmp.Or(name, new(""))})
	}
	all, err := c.DescribeQuotas(ctx, filters)
	for _, quotas := range all {
		for _, q := range quotas.Values {
			if q.Name == name {
				return q.Value, true
			}
		}
	}
	return 0, err == nil
}
