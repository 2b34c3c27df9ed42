package console

import "testing"

func TestWords(t *testing.T) {
	for _, x := range []struct{ kind, key, value, want string }{
		{"OffsetCommit", `{"group":"billing","topic":"orders","partition":2}`, `{"offset":250,"metadata":""}`,
			"Group billing committed offset 250 of partition 2 of orders."},
		{"OffsetCommit", `{"group":"a\u202eb","topic":"orders","partition":2}`, ``,
			`Group a\u202eb no longer has a committed offset for partition 2 of orders.`},
		{"GroupMetadata", `{"group":"billing"}`, `{"generation":3,"members":[{}]}`,
			"Group billing has 1 member in generation 3."},
		{"GroupMetadata", `{"group":"billing"}`, ``, "Group billing was deleted."},
		{"ConsumerGroupMetadata", `{"groupId":"g"}`, `{"epoch":4}`, "Consumer group g is at epoch 4."},
		{"ShareGroupMemberMetadata", `{"groupId":"g","memberId":"m"}`,
			`{"clientId":"c","clientHost":"/::1","subscribedTopicNames":["a","b"]}`,
			"Member m of share group g is client c at ::1 and subscribes to a, b."},
		{"StreamsGroupCurrentMemberAssignment", `{"groupId":"g","memberId":"m"}`, ``,
			"Member m of streams group g no longer has an assignment."},
		{"ShareSnapshot", `{"groupId":"g","topicId":"x","partition":1}`, `{"startOffset":7}`,
			"Share group g has finished the records before offset 7 of partition 1 of the topic with id x."},
		{"TransactionLog", `{"transactionalId":"t"}`,
			`{"producerId":9,"transactionStatus":"Ongoing","transactionPartitions":[{"topic":"a",` +
				`"partitionIds":[0,1]}]}`,
			"The transaction of t, producer 9, is in state Ongoing and writes to a (0, 1)."},
		{"TransactionLog", `{"transactionalId":"t"}`, ``, "The transactional id t has expired."},
		{"Unknown", `{}`, `{}`, ""},
		{"OffsetCommit", `no JSON`, `{}`, ""},
	} {
		if got := words(x.kind, x.key, x.value); got != x.want {
			t.Errorf("%s: %q, want %q", x.kind, got, x.want)
		}
	}
}
