// Uses the client that openapi-generator made of /openapi.json; prints what test/compat/generated-clients.test.ts expects.
package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"os"
	"strings"

	api "example.test/client/api"
)

func must[T any](value T, _ *http.Response, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.WithValue(context.Background(), api.ContextAccessToken, os.Args[2])
	config := api.NewConfiguration()
	config.Servers = api.ServerConfigurations{{URL: os.Args[1]}}
	client := api.NewAPIClient(config)
	status := must(client.NodeAPI.GetStatus(ctx).Execute())
	message := api.NewMessageInput(base64.StdEncoding.EncodeToString([]byte("from Go of openapi-generator")))
	message.SetTimestamp(4_000_000_000)
	sent := must(client.MessagesAPI.SubmitMessages(ctx).MessageInput([]api.MessageInput{*message}).Wait("final").Execute())
	block := must(client.BlocksAPI.GetBlock(ctx, "latest").Execute())
	genesis := must(client.BlocksAPI.GetBlock(ctx, "0").Execute())
	trie := must(client.ProofsAPI.GetTrieProof(ctx, strings.Repeat("00", 32)).Execute())
	data, err := base64.StdEncoding.DecodeString(block.Messages[0].Data)
	must(0, nil, err)
	must(0, nil, json.NewEncoder(os.Stdout).Encode(map[string]any{
		"startedAt":   status.StartedAt,
		"id":          sent.Ids[0],
		"state":       sent.Messages[0].State,
		"timestamp":   block.Messages[0].Timestamp,
		"data":        string(data),
		"time":        block.Time,
		"genesisTime": genesis.Time,
		"isAbsent":    trie.Proof.TrieProofProofAnyOf.Absent,
	}))
}
