//go:build !weir_lean

package s3

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"weir/broker/internal/remote/tier"
	"weir/internal/text/weburl"
)

// Bucket implements tier.Bucket.
type Bucket struct {
	settings *settings
	client   *s3.Client
	where    string // the bucket, for errors
	slash    slashes
	// plain is set if the store refuses the header with the checksum of an upload.
	plain atomic.Bool
}

// Open returns the bucket of a broker with the given settings, which are those below prefix. It
// sends no request. An error means that the settings cannot work.
func Open(ctx context.Context, values map[string]string, prefix string) (*Bucket, error) {
	s, err := parseSettings(values, prefix)
	if err != nil {
		return nil, err
	}
	options := []func(*awsconfig.LoadOptions) error{
		awsconfig.WithHTTPClient(newHTTPClient(s)),
		// Each upload has a checksum of its own. Older stores refuse others.
		awsconfig.WithRequestChecksumCalculation(aws.RequestChecksumCalculationWhenRequired),
		awsconfig.WithResponseChecksumValidation(aws.ResponseChecksumValidationWhenRequired),
	}
	if s.region != "" {
		options = append(options, awsconfig.WithRegion(s.region))
	}
	if p := s.credentials(); p != nil {
		options = append(options, awsconfig.WithCredentialsProvider(p))
	}
	c, err := awsconfig.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("cannot load the AWS configuration: %w", err)
	}
	if c.Region == "" && s.endpoint != "" {
		c.Region = "us-east-1" // most other stores have no regions, but the signature contains one
	}
	if c.Region == "" {
		return nil, fmt.Errorf("%ss3.region: tiered storage needs the region of the bucket", prefix)
	}
	b := &Bucket{settings: s, where: "bucket " + s.bucket}
	if s.endpoint != "" {
		b.where += " at " + weburl.Redact(s.endpoint)
	}
	b.client = s3.NewFromConfig(c, func(o *s3.Options) {
		o.UsePathStyle = s.pathStyle
		o.HTTPSignerV4 = new(signer)
		if s.endpoint != "" {
			o.BaseEndpoint = aws.String(s.endpoint)
		}
	})
	return b, nil
}

// credentials returns the credentials in the settings, or nil. AWS' own ways to find them then
// count.
func (s *settings) credentials() aws.CredentialsProvider {
	switch {
	case s.accessKey != "":
		c := aws.Credentials{AccessKeyID: s.accessKey, SecretAccessKey: s.secretKey, SessionToken: s.token}
		return aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return c, nil })
	case s.credentialsFile != "":
		return fileCredentials{s.credentialsFile}
	}
	return nil
}

func newHTTPClient(s *settings) *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConnsPerHost = 32
		t.ResponseHeaderTimeout = time.Minute
		if s.noCertCheck {
			t.TLSClientConfig = &tls.Config{InsecureSkipVerify: true} // the settings ask for it
		}
	})
}

// String names the bucket for messages.
func (b *Bucket) String() string { return b.where }

// PutObject implements tier.Bucket.
func (b *Bucket) PutObject(ctx context.Context, key string, o tier.Upload) error {
	plain := b.plain.Load()
	err := b.sendObject(ctx, key, o, !plain)
	if !plain && refusesChecksum(err) {
		if _, err := o.Body.Seek(0, io.SeekStart); err != nil {
			return err
		}
		if err = b.sendObject(ctx, key, o, false); err == nil {
			b.plain.Store(true)
		}
	}
	return b.explain("upload "+key, err)
}

// sendObject uploads an object. It signs the headers only: the checksum in them protects the body,
// which would otherwise be read once more.
func (b *Bucket) sendObject(ctx context.Context, key string, o tier.Upload, withSum bool) error {
	ctx, p := watchProgress(ctx, b.settings.timeout)
	defer p.end()
	in := &s3.PutObjectInput{
		Bucket:        &b.settings.bucket,
		Key:           &key,
		Body:          sentBody{o.Body, p},
		ContentLength: &o.Size,
		StorageClass:  types.StorageClass(b.settings.storageClass),
	}
	if withSum {
		sum := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, o.Sum))
		in.ChecksumCRC32C = &sum
	}
	_, err := b.client.PutObject(ctx, in,
		s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
	return p.explain(ctx, err)
}

// refusesChecksum reports whether a store does not know the header with the checksum. Backblaze B2
// does not.
func refusesChecksum(err error) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && strings.Contains(strings.ToLower(api.ErrorMessage()), "x-amz-checksum") ||
		ok && api.ErrorCode() == "NotImplemented"
}

// getAttempts is how often a download is begun. The library itself repeats a request only until the
// headers of the response are there.
const getAttempts = 3

// Get implements tier.Bucket.
func (b *Bucket) Get(ctx context.Context, key string, dst []byte, at int64) error {
	if len(dst) == 0 {
		return nil
	}
	ctx, p := watchProgress(ctx, min(b.settings.timeout, time.Minute))
	defer p.end()
	part := fmt.Sprintf("bytes=%d-%d", at, at+int64(len(dst))-1)
	for attempt := 1; ; attempt++ {
		r, err := b.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.settings.bucket, Key: &key, Range: &part})
		if err != nil {
			return b.explain("read "+key, p.explain(ctx, err))
		}
		_, err = io.ReadFull(receivedBody{r.Body, p}, dst)
		r.Body.Close()
		if err == nil {
			return nil
		}
		if attempt == getAttempts || ctx.Err() != nil {
			return b.explain("read "+key, p.explain(ctx, err))
		}
	}
}

// List implements tier.Bucket.
func (b *Bucket) List(ctx context.Context, q tier.Query) (tier.Page, error) {
	if strings.HasPrefix(q.Prefix, "/") {
		return b.listBelowSlash(ctx, q)
	}
	return b.list(ctx, q)
}

func (b *Bucket) list(ctx context.Context, q tier.Query) (tier.Page, error) {
	in := &s3.ListObjectsV2Input{Bucket: &b.settings.bucket, Prefix: &q.Prefix}
	if q.After != "" {
		in.StartAfter = &q.After
	}
	if q.Folders {
		in.Delimiter = aws.String("/")
	}
	r, err := b.skipEmptyPages(ctx, in)
	if err != nil {
		return tier.Page{}, b.explain("list "+q.Prefix, err)
	}
	page := tier.Page{More: aws.ToBool(r.IsTruncated)}
	for _, o := range r.Contents {
		key, err := b.keyBelow(q.Prefix, aws.ToString(o.Key))
		if err != nil {
			return tier.Page{}, err
		}
		page.Objects = append(page.Objects, tier.Entry{Key: key, Size: aws.ToInt64(o.Size)})
		page.Last = key
	}
	for _, p := range r.CommonPrefixes {
		folder, err := b.keyBelow(q.Prefix, aws.ToString(p.Prefix))
		if err != nil {
			return tier.Page{}, err
		}
		page.Folders = append(page.Folders, folder)
		// The next page begins after all objects in the folder.
		page.Last = max(page.Last, strings.TrimSuffix(folder, "/")+"0")
	}
	if page.More && page.Last == "" {
		return page, fmt.Errorf("%s returned an incomplete list with neither objects nor a new continuation token", b.where)
	}
	return page, nil
}

// skipEmptyPages returns the first page with entries, or else the last one. S3 returns empty pages
// while it passes over delete markers. Each page has its own timeout, because a retry would start at
// the first one again.
func (b *Bucket) skipEmptyPages(ctx context.Context, in *s3.ListObjectsV2Input) (*s3.ListObjectsV2Output, error) {
	pages := s3.NewListObjectsV2Paginator(b.client, in, func(o *s3.ListObjectsV2PaginatorOptions) {
		o.StopOnDuplicateToken = true
	})
	for {
		limited, cancel := context.WithTimeout(ctx, min(b.settings.timeout, time.Minute))
		r, err := pages.NextPage(limited)
		cancel()
		if err != nil || len(r.Contents)+len(r.CommonPrefixes) > 0 || !pages.HasMorePages() {
			return r, err
		}
	}
}

// deleteAtOnce is how many objects the protocol deletes in one request.
const deleteAtOnce = 1000

// Delete implements tier.Bucket.
func (b *Bucket) Delete(ctx context.Context, keys []string) error {
	for len(keys) > 0 {
		n := min(len(keys), deleteAtOnce)
		if err := b.deleteSome(ctx, keys[:n]); err != nil {
			return err
		}
		keys = keys[n:]
	}
	return nil
}

func (b *Bucket) deleteSome(ctx context.Context, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, min(b.settings.timeout, time.Minute))
	defer cancel()
	if len(keys) == 1 {
		_, err := b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.settings.bucket, Key: &keys[0]})
		if errors.Is(b.explain("", err), tier.ErrNotFound) {
			return nil
		}
		return b.explain("delete "+keys[0], err)
	}
	ids := make([]types.ObjectIdentifier, len(keys))
	for i := range keys {
		ids[i].Key = &keys[i]
	}
	r, err := b.client.DeleteObjects(ctx, &s3.DeleteObjectsInput{
		Bucket: &b.settings.bucket,
		Delete: &types.Delete{Objects: ids, Quiet: aws.Bool(true)},
	}, s3.WithAPIOptions(sendMD5))
	if err != nil {
		return b.explain("delete objects", err)
	}
	for _, e := range r.Errors {
		if code := aws.ToString(e.Code); code != "NoSuchKey" {
			return fmt.Errorf("%s: cannot delete %s: %s: %s", b.where, aws.ToString(e.Key), code,
				aws.ToString(e.Message))
		}
	}
	return nil
}

// sendMD5 sends Content-MD5 instead of the checksum that the library prefers. Every store knows
// this header, and some refuse a request to delete objects without it: MinIO before 2025, Ceph and
// others.
func sendMD5(stack *middleware.Stack) error {
	if _, err := stack.Initialize.Remove("AWSChecksum:SetupInputContext"); err != nil {
		return err
	}
	return smithyhttp.AddContentChecksumMiddleware(stack)
}
