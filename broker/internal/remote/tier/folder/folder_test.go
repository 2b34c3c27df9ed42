package folder

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/broker/internal/remote/tier"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

func open(t *testing.T, dir string, ids ...protocol.UUID) *Bucket {
	t.Helper()
	b, err := Open(dir)
	if err == nil {
		err = b.AddUser(ids)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

func put(t *testing.T, b *Bucket, key, contents string) {
	t.Helper()
	err := b.PutObject(t.Context(), key, tier.Upload{
		Body: strings.NewReader(contents),
		Size: int64(len(contents)),
		Sum:  crc32.Checksum([]byte(contents), crc32.MakeTable(crc32.Castagnoli)),
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A list has the same order and pages as in S3, whatever the keys are.
func TestList(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	b := open(t, t.TempDir())
	for _, prefix := range []string{"", "kafka/", "/kafka/", "../../x", "a//b/./%c/%2F"} {
		var all []string
		for i := range 40 {
			key := fmt.Sprintf("%sweir/c-%d/t%d/%d", prefix, i%3, i%7, i)
			if i%5 == 0 {
				key += "-x"
			}
			put(t, b, key, "contents")
			all = append(all, key)
		}
		slices.Sort(all)
		for range 50 {
			q := tier.Query{Prefix: prefix + "weir/", After: all[random.IntN(len(all))]}
			if random.IntN(2) == 0 {
				q.Prefix += "c-1/t"
			}
			want := slices.DeleteFunc(slices.Clone(all), func(key string) bool {
				return !strings.HasPrefix(key, q.Prefix) || key <= q.After
			})
			page, err := b.List(t.Context(), q)
			var got []string
			for _, o := range page.Objects {
				got = append(got, o.Key)
			}
			if err != nil || page.More || !slices.Equal(got, want) {
				t.Fatalf("%+v: %v instead of %v, %v", q, got, want, err)
			}
		}
		page, err := b.List(t.Context(), tier.Query{Prefix: prefix + "weir/", Folders: true})
		if err != nil || !slices.Equal(page.Folders, []string{prefix + "weir/c-0/", prefix + "weir/c-1/", prefix + "weir/c-2/"}) {
			t.Errorf("%q has the folders %v, %v", prefix, page.Folders, err)
		}
		if err := b.Delete(t.Context(), append(all, "no such object")); err != nil {
			t.Fatal(err)
		}
	}
	left, err := os.ReadDir(b.path)
	if err != nil || len(left) != 2 {
		t.Errorf("after all objects are deleted, there are still %v, %v", left, err)
	}
}

func TestPages(t *testing.T) {
	b := open(t, t.TempDir())
	for i := range pageSize + 5 {
		file := filepath.Join(b.path, "weir", fmt.Sprint(i/600), fmt.Sprintf("%05d", i))
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	first, err := b.List(t.Context(), tier.Query{Prefix: "weir/"})
	if err != nil || !first.More || len(first.Objects) != pageSize {
		t.Fatalf("%d objects, more: %v, %v", len(first.Objects), first.More, err)
	}
	rest, err := b.List(t.Context(), tier.Query{Prefix: "weir/", After: first.Last})
	if err != nil || rest.More || len(rest.Objects) != 5 {
		t.Errorf("%d objects, more: %v, %v", len(rest.Objects), rest.More, err)
	}
}

func TestObjects(t *testing.T) {
	dir := t.TempDir()
	b := open(t, dir)
	put(t, b, "weir/a/1", "0123456789")
	got := make([]byte, 3)
	if err := b.Get(t.Context(), "weir/a/1", got, 4); err != nil || string(got) != "456" {
		t.Errorf("%q, %v", got, err)
	}
	if err := b.Get(t.Context(), "weir/a/2", got, 0); !errors.Is(err, tier.ErrNotFound) {
		t.Errorf("an object that does not exist: %v", err)
	}
	if err := b.PutObject(t.Context(), "weir/a/3", tier.Upload{Body: strings.NewReader("x"), Size: 1}); err == nil {
		t.Error("an object with a wrong checksum is accepted")
	}
	if files, _ := filepath.Glob(filepath.Join(dir, uploads, "*")); len(files) > 0 {
		t.Errorf("%v is left", files)
	}
}

// Brokers notice that another one uses another folder.
func TestUsers(t *testing.T) {
	dir := t.TempDir()
	b := open(t, dir, protocol.UUID{1})
	open(t, dir, protocol.UUID{2})
	open(t, t.TempDir(), protocol.UUID{3})
	for id, lacks := range map[byte]bool{1: false, 2: false, 3: true} {
		if b.Lacks([]protocol.UUID{{id}}) != lacks {
			t.Errorf("directory %d", id)
		}
	}
}
