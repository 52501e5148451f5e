// Uses the client that oapi-codegen made of /openapi.json; prints what test/compat/generated-clients.test.ts expects.
package main

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"strings"

	"example.test/client/api"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	withToken := api.WithRequestEditorFn(func(_ context.Context, request *http.Request) error {
		request.Header.Set("Authorization", "Bearer "+os.Args[2])
		return nil
	})
	client := must(api.NewClientWithResponses(os.Args[1], withToken))
	status := must(client.GetStatusWithResponse(ctx)).JSON200
	wait := api.SubmitMessagesParamsWaitFinal
	timestamp := int64(4_000_000_000)
	messages := api.SubmitMessagesJSONRequestBody{{Data: []byte("from Go"), Timestamp: &timestamp}}
	sent := must(client.SubmitMessagesWithResponse(ctx, &api.SubmitMessagesParams{Wait: &wait}, messages)).JSON200
	block := must(client.GetBlockWithResponse(ctx, "latest")).JSON200
	genesis := must(client.GetBlockWithResponse(ctx, "0")).JSON200
	trie := must(client.GetTrieProofWithResponse(ctx, strings.Repeat("00", 32), nil)).JSON200
	absence := must(trie.Proof.AsTrieProofProof0())
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{
		"startedAt":   status.StartedAt,
		"id":          sent.Ids[0],
		"state":       (*sent.Messages)[0].State,
		"timestamp":   block.Messages[0].Timestamp,
		"data":        string(block.Messages[0].Data),
		"time":        block.Time,
		"genesisTime": genesis.Time,
		"isAbsent":    absence.Absent,
	}))
}
