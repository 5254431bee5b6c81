package table

import "testing"

func FuzzTable(f *testing.F) {
	table := &Table{}
	testForm().apply(table)
	data, err := table.Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add([]byte(`{}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		table, err := Decode(data)
		if err != nil || !table.Formed() {
			return
		}
		for _, shard := range table.Shards {
			for _, r := range shard.Replicas {
				if _, err := r.ID(); err != nil {
					t.Fatalf("decodeTable(%q) gave a replica %+v: %v", data, r, err)
				}
			}
		}
	})
}

func FuzzCommand(f *testing.F) {
	data, err := EncodeCommand(Command{Form: testForm()})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	if data, err = EncodeCommand(Command{Write: &WriteMetadata{Name: "a", Body: []byte("b")}}); err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		table := &Table{}
		reason, err := table.Apply(data)
		if (err != nil || reason != "") && table.Formed() {
			t.Fatalf("apply(%q) = %q, %v, and formed a cluster", data, reason, err)
		}
	})
}
