package metadata

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/controller"
	"weir/wal/vfs"
)

// TestSamples compares the metadata of real brokers with what Kafka itself says about them.
func TestSamples(t *testing.T) {
	for name, dir := range map[string]string{
		kafkadatatest.Kafka44Stopped:     "data",
		kafkadatatest.Kafka44Killed:      "data",
		kafkadatatest.Kafka44ThreeKilled: "data2",
		kafkadatatest.Kafka39Stopped:     "data",
		kafkadatatest.Kafka39Killed:      "data",
	} {
		t.Run(name, func(t *testing.T) {
			m, err := ReadDir(vfs.OS, filepath.Join(kafkadatatest.Unpack(t, name), dir, DirName))
			if err != nil {
				t.Fatal(err)
			}
			a := kafkadatatest.ReadAnswers(t, name)
			want := answerLines(t, a)
			if got := imageLines(m); !slices.Equal(got, want) {
				t.Errorf("metadata\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
			for _, u := range a.Users {
				checkPassword(t, m, u)
			}
		})
	}
}

var finalized = regexp.MustCompile(`([\w.]+)=FinalizedVersionRange\[min_version_level:(\d+)`)

// answerLines returns a line for each thing that Kafka says about its metadata, sorted.
func answerLines(t *testing.T, a *kafkadatatest.Answers) (lines []string) {
	for _, x := range a.Topics {
		lines = append(lines, fmt.Sprint("topic ", x.Topic, " ", x.ID, " ", x.Partitions))
	}
	for _, x := range a.Settings {
		// Brokers inherit the others.
		if x.Source != "DYNAMIC_DEFAULT_BROKER_CONFIG" || x.Name == "" {
			lines = append(lines, fmt.Sprintf("%s %s: %s=%s", x.Of, x.Name, x.Setting, x.Value))
		}
	}
	for _, x := range a.ACLs {
		lines = append(lines, fmt.Sprintf("acl {%s %s %s %s %s %s %s}", x.Type, x.Name, x.Pattern, x.Principal,
			x.Host, x.Operation, x.Permission))
	}
	for _, x := range a.Quotas {
		key, value, _ := strings.Cut(strings.Trim(x.Limits, "{}"), "=")
		limit, err := strconv.ParseFloat(value, 64)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fmt.Sprint("quota ", x.Entity, " ", key, "=", limit))
	}
	for _, x := range finalized.FindAllStringSubmatch(a.Features, -1) {
		lines = append(lines, "feature "+x[1]+" "+x[2])
	}
	slices.Sort(lines)
	return lines
}

// imageLines returns the same lines for an image.
func imageLines(m *controller.Image) (lines []string) {
	for t := range m.Topics() {
		lines = append(lines, fmt.Sprint("topic ", t.Name, " ", t.ID, " ", len(t.Partitions)))
	}
	kinds := map[int8]string{
		controller.TopicConfig: "TOPIC", controller.BrokerConfig: "BROKER", controller.GroupConfig: "GROUP",
	}
	for r, settings := range m.Configs() {
		for name, value := range settings {
			lines = append(lines, fmt.Sprintf("%s %s: %s=%s", kinds[r.Type], r.Name, name, value))
		}
	}
	for b := range m.ACLs() {
		lines = append(lines, fmt.Sprint("acl ", b))
	}
	for e, limits := range m.Quotas() {
		var parts []string
		for _, p := range e.Parts() {
			name := "null"
			if p.Name != nil {
				name = *p.Name
			}
			parts = append(parts, p.Type+"="+name)
		}
		for key, limit := range limits {
			lines = append(lines, fmt.Sprint("quota {", strings.Join(parts, ", "), "} ", key, "=", limit))
		}
	}
	levels, _ := m.Features()
	for name, level := range levels {
		lines = append(lines, fmt.Sprint("feature ", name, " ", level))
	}
	slices.Sort(lines)
	return lines
}

// checkPassword checks that a user can log in with a password (RFC 5802).
func checkPassword(t *testing.T, m *controller.Image, u kafkadatatest.User) {
	t.Helper()
	mechanism, digest := int8(1), sha256.New
	if u.Mechanism == "SCRAM-SHA-512" {
		mechanism, digest = 2, sha512.New
	}
	c, ok := m.SCRAMCredential(u.Name, mechanism)
	salted, err := pbkdf2.Key(digest, u.Password, []byte(c.Salt), u.Iterations, digest().Size())
	if err != nil {
		t.Fatal(err)
	}
	client := hmac.New(digest, salted)
	client.Write([]byte("Client Key"))
	if !ok || int(c.Iterations) != u.Iterations || c.StoredKey != sum(digest, client.Sum(nil)) {
		t.Errorf("user %s has another credential for %s", u.Name, u.Mechanism)
	}
}

func sum(digest func() hash.Hash, data []byte) string {
	h := digest()
	h.Write(data)
	return string(h.Sum(nil))
}
