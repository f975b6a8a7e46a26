package kahuna

import (
	"context"
	"fmt"
	"iter"
	"time"
	"unicode/utf8"

	pb "kahuna/api/v1"
)

// Entry is a key with its value.
type Entry struct {
	Key   string
	Value []byte
	// Revision counts the writes of this key, from 0. Version orders the writes of all keys.
	Revision, Version int64
	// TTL is what is left of its time to live; 0: it does not expire.
	TTL   time.Duration
	Lease string
}

func entryOf(e *pb.Entry) *Entry {
	if e == nil {
		return nil
	}
	entry := &Entry{e.Key, e.Value, e.Revision, e.Version, time.Duration(e.GetTtlMs()) * time.Millisecond, e.GetLease()}
	if e.RawKey != nil {
		entry.Key = string(e.RawKey)
	}
	return entry
}

// named returns the fields key and raw_key.
func named(key string) (string, []byte) {
	if utf8.ValidString(key) {
		return key, nil
	}
	return "", []byte(key)
}

// A GetOption selects an earlier state of a key.
type GetOption func(*pb.GetRequest)

// AtVersion reads a key as it was at a version.
func AtVersion(version int64) GetOption { return func(r *pb.GetRequest) { r.Version = &version } }

// AtRevision reads one revision of a key.
func AtRevision(revision int64) GetOption { return func(r *pb.GetRequest) { r.Revision = &revision } }

// Get returns nil if there is no such key.
func (c *Client) Get(ctx context.Context, key string, options ...GetOption) (*Entry, error) {
	request := &pb.GetRequest{Ephemeral: c.ephemeral}
	request.Key, request.RawKey = named(key)
	reply, err := call[pb.GetResponse](ctx, c, pb.Keys_Get_FullMethodName, applied(request, options))
	return entryOf(reply.Entry), err
}

// A WriteOption sets an expiry or a condition. A condition that does not hold gives ErrConditionFailed.
type WriteOption func(*pb.PutRequest)

// WithTTL makes a key expire.
func WithTTL(ttl time.Duration) WriteOption {
	return func(r *pb.PutRequest) {
		if ttl != Forever {
			r.TtlMs = millis(ttl)
		}
	}
}

// KeepTTL keeps a key's time to live and its lease.
func KeepTTL() WriteOption { return func(r *pb.PutRequest) { r.KeepTtl = true } }

// WithLease deletes a key when the lease ends. ErrNotFound: it has ended.
func WithLease(id string) WriteOption { return func(r *pb.PutRequest) { r.Lease = &id } }

// IfAbsent writes only a missing key.
func IfAbsent() WriteOption { return func(r *pb.PutRequest) { r.IfAbsent = true } }

// IfExists writes only an existing key.
func IfExists() WriteOption { return func(r *pb.PutRequest) { r.IfExists = true } }

// IfValue writes only a key with this value.
func IfValue(value []byte) WriteOption {
	return func(r *pb.PutRequest) { r.IfValue = append([]byte{}, value...) }
}

// IfRevision writes only a key with this revision.
func IfRevision(revision int64) WriteOption {
	return func(r *pb.PutRequest) { r.IfRevision = &revision }
}

func applied[R any, O ~func(*R)](request *R, options []O) *R {
	for _, apply := range options {
		apply(request)
	}
	return request
}

// Put returns the key's new revision.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...WriteOption) (int64, error) {
	request := &pb.PutRequest{Value: value, Ephemeral: c.ephemeral}
	request.Key, request.RawKey = named(key)
	reply, err := call[pb.WriteResponse](ctx, c, pb.Keys_Put_FullMethodName, applied(request, options))
	return reply.Revision, err
}

// Delete reports whether the key existed. It takes the options IfValue and IfRevision.
func (c *Client) Delete(ctx context.Context, key string, options ...WriteOption) (bool, error) {
	given := applied(&pb.PutRequest{}, options)
	if given.TtlMs != nil || given.KeepTtl || given.Lease != nil || given.IfAbsent || given.IfExists {
		return false, fmt.Errorf("%w: Delete takes only IfValue and IfRevision", ErrInvalid)
	}
	request := &pb.DeleteRequest{IfValue: given.IfValue, IfRevision: given.IfRevision, Ephemeral: c.ephemeral}
	request.Key, request.RawKey = named(key)
	reply, err := call[pb.DeleteResponse](ctx, c, pb.Keys_Delete_FullMethodName, request)
	return reply.Deleted, err
}

// Forever is the time to live of a key that does not expire.
const Forever time.Duration = 1<<63 - 1

// Extend gives a key a new time to live. ErrNotFound: there is no such key.
func (c *Client) Extend(ctx context.Context, key string, ttl time.Duration) error {
	request := &pb.ExtendRequest{Forever: ttl == Forever, Ephemeral: c.ephemeral}
	request.Key, request.RawKey = named(key)
	if ttl != Forever {
		request.TtlMs = millis(ttl)
	}
	_, err := call[pb.WriteResponse](ctx, c, pb.Keys_Extend_FullMethodName, request)
	return err
}

// Add adds to the decimal number in a key, and returns the sum. A missing key counts as 0.
func (c *Client) Add(ctx context.Context, key string, amount int64) (int64, error) {
	request := &pb.AddRequest{Amount: &amount, Ephemeral: c.ephemeral}
	request.Key, request.RawKey = named(key)
	reply, err := call[pb.AddResponse](ctx, c, pb.Keys_Add_FullMethodName, request)
	return reply.Value, err
}

// Page is a part of a list. A watch with AfterVersion(Version) misses no later change.
type Page struct {
	Entries []*Entry
	Version int64
}

// A ListOption narrows a list.
type ListOption func(*pb.ListRequest)

// KeysOnly leaves out the values, which is much faster.
func KeysOnly() ListOption { return func(r *pb.ListRequest) { r.KeysOnly = true } }

// Pages reads the keys with a prefix in order, all at one version. An error ends the sequence.
func (c *Client) Pages(ctx context.Context, prefix string, options ...ListOption) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		request := applied(&pb.ListRequest{Prefix: prefix, Limit: 1000, Ephemeral: c.ephemeral}, options)
		for {
			reply, err := call[pb.ListResponse](ctx, c, pb.Keys_List_FullMethodName, request)
			page := Page{Version: reply.Version}
			for _, each := range reply.Entries {
				page.Entries = append(page.Entries, entryOf(each))
			}
			if request.PageToken = reply.NextPageToken; !yield(page, err) || len(request.PageToken) == 0 {
				return
			}
		}
	}
}

// List joins all Pages.
func (c *Client) List(ctx context.Context, prefix string, options ...ListOption) (all Page, err error) {
	for page, err := range c.Pages(ctx, prefix, options...) {
		if err != nil {
			return Page{}, err
		}
		all = Page{append(all.Entries, page.Entries...), page.Version}
	}
	return all, nil
}

// History returns the kept writes of a key, the newest first.
func (c *Client) History(ctx context.Context, key string) (events []Event, err error) {
	request := &pb.HistoryRequest{Limit: 1000, Ephemeral: c.ephemeral}
	request.Key, request.RawKey = named(key)
	for request.GetRevision() >= 0 {
		reply, err := call[pb.HistoryResponse](ctx, c, pb.Keys_History_FullMethodName, request)
		if err != nil {
			return nil, err
		}
		if len(reply.Events) == 0 {
			break
		}
		events = append(events, eventsOf(reply.Events)...)
		before := events[len(events)-1].Revision - 1
		request.Revision = &before
	}
	return events, nil
}
