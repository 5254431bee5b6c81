package blob

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	defaultEndpoint = "https://s3.amazonaws.com"
	maxAttempts     = 4
)

// bucket is a Store in S3-compatible object storage.
type bucket struct {
	client    *minio.Client
	transport *http.Transport
	name      string
	prefix    string // empty, or ends with a slash
}

// openBucket takes credentials from the AWS environment variables, the AWS credentials file or the
// machine's IAM role, in that order. Its errors never quote the location, which may hold a password.
func openBucket(location string) (*bucket, error) {
	u, err := url.Parse(location)
	if err != nil || u.Scheme != "s3" || u.Host == "" {
		return nil, errors.New("the location is not a directory or a URL of the form s3://BUCKET/PREFIX")
	}
	query := u.Query()
	endpoint, err := url.Parse(cmp.Or(query.Get("endpoint"), defaultEndpoint))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Host == "" || len(endpoint.Path) > 1 {
		return nil, errors.New("the location's endpoint is not of the form https://HOST:PORT")
	}
	if u.User != nil || endpoint.User != nil {
		return nil, errors.New("the location contains credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead")
	}
	for name := range query {
		if name != "endpoint" && name != "region" {
			return nil, fmt.Errorf("the location has the parameter %q: want endpoint or region", name)
		}
	}
	b := &bucket{name: u.Host, prefix: strings.TrimPrefix(strings.Trim(u.Path, "/")+"/", "/")}
	secure := endpoint.Scheme == "https"
	if b.transport, err = minio.DefaultTransport(secure); err == nil {
		b.client, err = minio.New(endpoint.Host, &minio.Options{
			Secure: secure, Transport: b.transport, Region: cmp.Or(query.Get("region"), os.Getenv("AWS_REGION")), MaxRetries: maxAttempts,
			Creds: credentials.NewChainCredentials([]credentials.Provider{
				&credentials.EnvAWS{}, &credentials.FileAWSCredentials{},
				&credentials.IAM{Client: &http.Client{Transport: b.transport, Timeout: 10 * time.Second}},
			}),
		})
	}
	if err != nil {
		return nil, fmt.Errorf("the location's endpoint cannot be used: %w", err)
	}
	return b, nil
}

func (b *bucket) Describe(name string) string { return "s3://" + b.name + "/" + b.prefix + name }

func (b *bucket) Close() { b.transport.CloseIdleConnections() }

func (b *bucket) wrap(op, name string, err error) error {
	if err == nil {
		return nil
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		err = fs.ErrNotExist
	}
	return fmt.Errorf("%s %s: %w", op, b.Describe(name), err)
}

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	// A single request leaves no parts behind if it fails. The server checks the MD5 sum.
	_, err := b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)),
		minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true})
	return b.wrap("write", name, err)
}

func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	body, info, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.wrap("read", name, err)
	}
	defer body.Close()
	data, err := readAll(body, info.Size)
	return data, b.wrap("read", name, err)
}

func (b *bucket) List(ctx context.Context, dir, after string) ([]string, error) {
	if err := checkName(dir); err != nil {
		return nil, err
	}
	options := minio.ListObjectsOptions{Prefix: b.prefix + dir}
	if after != "" {
		options.StartAfter = options.Prefix + after
	}
	var names []string
	for object := range b.client.ListObjectsIter(ctx, b.name, options) {
		if object.Err != nil {
			return nil, b.wrap("list", dir, object.Err)
		}
		if name := strings.TrimPrefix(object.Key, options.Prefix); name > after {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, b.wrap("list", dir, ctx.Err()) // the iterator ends silently if ctx is done
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	return b.wrap("delete", name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}
