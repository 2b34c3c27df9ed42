package tests_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
)

// Users, ACLs, quotas, settings and transactional ids are those that Kafka described. Only the open
// transaction has ended.
func TestMetadata(t *testing.T) {
	for _, name := range []string{kafkadatatest.Kafka44Stopped, kafkadatatest.Kafka39Killed} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(kafkadatatest.Unpack(t, name), "data")
			want := kafkadatatest.ReadAnswers(t, name)
			b := start(t, dir,
				brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
				brokertest.Set("super.users", "User:ANONYMOUS"))
			client := connect(t, b)
			admin := kadm.NewClient(client)

			users, err := admin.DescribeUserSCRAMs(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			var got, expected []string
			for _, u := range users.Sorted() {
				for _, c := range u.CredInfos {
					got = append(got, fmt.Sprint(u.User, " ", c.Mechanism, " ", c.Iterations))
				}
			}
			for _, u := range want.Users {
				expected = append(expected, fmt.Sprint(u.Name, " ", u.Mechanism, " ", u.Iterations))
			}
			sameLines(t, "users", got, expected)

			q := kmsg.NewPtrDescribeACLsRequest()
			q.ResourceType, q.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
			q.Operation, q.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
			acls, err := q.RequestWith(t.Context(), client)
			if err != nil {
				t.Fatal(err)
			}
			got, expected = nil, nil
			for _, r := range acls.Resources {
				for _, a := range r.ACLs {
					got = append(got, fmt.Sprint(r.ResourceType, r.ResourceName, r.ResourcePatternType, a.Principal, a.Host,
						a.Operation, a.PermissionType))
				}
			}
			for _, a := range want.ACLs {
				expected = append(expected, fmt.Sprint(a.Type, a.Name, a.Pattern, a.Principal, a.Host, a.Operation, a.Permission))
			}
			sameLines(t, "ACLs", got, expected)

			quotas, err := admin.DescribeClientQuotas(t.Context(), false, nil)
			if err != nil || len(quotas) != len(want.Quotas) {
				t.Errorf("%d quotas, want %d, error %v", len(quotas), len(want.Quotas), err)
			}

			txns, err := admin.ListTransactions(t.Context(), nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			got, expected = nil, nil
			for _, x := range txns.Sorted() {
				got = append(got, fmt.Sprint(x.TxnID, " ", x.ProducerID, " ", x.State))
			}
			for _, x := range want.Transactions {
				state := strings.Replace(x.State, "Ongoing", "CompleteAbort", 1)
				expected = append(expected, fmt.Sprint(x.ID, " ", x.Producer, " ", state))
			}
			sameLines(t, "transactions", got, expected)

			configs, err := admin.DescribeBrokerConfigs(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range want.Settings {
				if s.Of == "BROKER" && s.Name == "1" && !slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool {
					return c.Key == s.Setting && c.MaybeValue() == s.Value
				}) {
					t.Errorf("the broker does not have %s=%s", s.Setting, s.Value)
				}
			}
		})
	}
}

// sameLines compares two lists in any order.
func sameLines(t *testing.T, what string, got, want []string) {
	t.Helper()
	for _, list := range [][]string{got, want} {
		for i := range list {
			list[i] = strings.ToLower(strings.NewReplacer("_", "", " ", "").Replace(list[i]))
		}
		slices.Sort(list)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}
