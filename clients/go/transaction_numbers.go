package kahuna

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	pb "kahuna/api/v1"
)

// Next takes a number. That of a gapless sequence commits or aborts with the transaction.
func (t *Transaction) Next(sequence string) (int64, error) {
	reply, err := t.send(&pb.ReadRequest{Next: &pb.TakenNumbers{Sequence: sequence, Count: t.taken[sequence]}})
	if err != nil {
		return 0, err
	}
	if reply.NumberNeedsCommit {
		t.taken[sequence]++
	}
	return reply.Number, nil
}

// Add adds to the key's integer, or to 0, and returns the sum. The key keeps its expiry.
func (t *Transaction) Add(key string, amount int64) (int64, error) {
	entry, err := t.Get(key)
	if err != nil {
		return 0, err
	}
	var before int64
	if entry != nil {
		before, _ = strconv.ParseInt(string(entry.Value), 10, 64)
		if strconv.FormatInt(before, 10) != string(entry.Value) {
			return 0, fmt.Errorf("%w: the value of %q is not an integer of 64 bits in decimal", ErrInvalid, key)
		}
	}
	sum := before + amount
	if (sum > before) != (amount > 0) {
		return 0, fmt.Errorf("%w: the sum would not fit into 64 bits", ErrInvalid)
	}
	t.PutWith(key, strconv.AppendInt(nil, sum, 10), KeepTTL())
	return sum, nil
}

func (t *Transaction) takenNumbers() (all []*pb.TakenNumbers) {
	for _, sequence := range slices.Sorted(maps.Keys(t.taken)) {
		all = append(all, &pb.TakenNumbers{Sequence: sequence, Count: t.taken[sequence]})
	}
	return all
}

// writtenKeys includes the records of sequences, so that a retry locks them exclusively.
func (t *Transaction) writtenKeys() []string {
	keys := slices.Sorted(maps.Keys(t.writes))
	for _, each := range t.takenNumbers() {
		keys = append(keys, "__kahuna:~seq:"+each.Sequence)
	}
	return keys
}
