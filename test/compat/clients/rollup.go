// Uses go-jsonrpc as ev-node and Celestia's Go client do; prints what test/compat/blob-clients.test.ts expects.
// Arguments: the node's address, for how many seconds the client pauses, and its token.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/filecoin-project/go-jsonrpc"
)

type blob struct {
	Namespace    []byte `json:"namespace"`
	Data         []byte `json:"data"`
	ShareVersion uint8  `json:"share_version"`
	Commitment   []byte `json:"commitment,omitempty"`
	Index        int    `json:"index"`
}

type block struct {
	Blobs  []blob
	Height uint64
}

type proof struct {
	Start int      `json:"start"`
	End   int      `json:"end"`
	Nodes [][]byte `json:"nodes"`
}

type syncState struct {
	Height     uint64    `json:"height"`
	FromHeight uint64    `json:"from_height"`
	Start      time.Time `json:"start"`
	Error      string    `json:"error"`
}

var api struct {
	Submit    func(context.Context, []blob, map[string]any) (uint64, error)
	Get       func(context.Context, uint64, []byte, []byte) (*blob, error)
	GetAll    func(context.Context, uint64, [][]byte) ([]blob, error)
	GetProof  func(context.Context, uint64, []byte, []byte) ([]proof, error)
	Included  func(context.Context, uint64, []byte, []proof, []byte) (bool, error)
	Subscribe func(context.Context, []byte, uint64) (<-chan block, error)
}
var headers struct {
	SyncState func(context.Context) (syncState, error)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	address := os.Args[1]
	auth := http.Header{"Authorization": {"Bearer " + os.Args[3]}}
	defer must(jsonrpc.NewClient(ctx, address, "blob", &api, auth))()
	defer must(jsonrpc.NewClient(ctx, address, "header", &headers, auth))()
	// The runs by HTTP and WebSocket may share a block, so each has its own namespace.
	namespace := append(make([]byte, 25), "go"+address[:2]...)
	submit := func(data []byte) (uint64, error) {
		return api.Submit(ctx, []blob{{Namespace: namespace, Data: data}}, map[string]any{"gas_price": -1})
	}

	large := bytes.Repeat([]byte{7}, 600_000)
	height := must(submit(large))
	all := must(api.GetAll(ctx, height, [][]byte{namespace}))
	found := must(api.Get(ctx, height, namespace, all[0].Commitment))
	proofs := must(api.GetProof(ctx, height, namespace, found.Commitment))
	isIncluded := must(api.Included(ctx, height, namespace, proofs, found.Commitment))
	state := must(headers.SyncState(ctx))
	_, refusal := submit(bytes.Repeat([]byte{7}, 9_500_000))

	time.Sleep(time.Duration(must(strconv.Atoi(os.Args[2]))) * time.Second)
	next := must(submit([]byte("small")))
	isThere := string(must(api.GetAll(ctx, next, [][]byte{namespace}))[0].Data) == "small"
	if strings.HasPrefix(address, "ws") {
		first := <-must(api.Subscribe(ctx, namespace, next))
		isThere = isThere && first.Height == next && string(first.Blobs[0].Data) == "small"
	}
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{
		"all":               len(all),
		"isWhole":           bytes.Equal(all[0].Data, large) && bytes.Equal(found.Data, large),
		"isIncluded":        isIncluded && len(proofs) == 1,
		"isSynced":          state.Height >= height && state.FromHeight == 1,
		"refusal":           refusal != nil && strings.Contains(refusal.Error(), "blob: over size limit"),
		"isThereAfterPause": isThere,
	}))
}
