// Uses the crate celestia-rpc as a rollup does; prints what test/compat/blob-clients.test.ts expects.
// Arguments: the node's address, and for how many seconds the client pauses.
use std::time::Duration;

use celestia_rpc::{BlobClient, Client, HeaderClient, TxConfig};
use celestia_types::nmt::{Namespace, NamespaceProof};
use celestia_types::Blob;
use futures_util::StreamExt;
use serde_json::json;

#[tokio::main]
async fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let pause = Duration::from_secs(arguments[2].parse().unwrap());
    // The runs by HTTP and WebSocket may share a block, so each has its own namespace.
    let namespace = Namespace::new_v0(format!("rust{}", &arguments[1][..2]).as_bytes()).unwrap();
    let client = Client::new(&arguments[1], None, None, None).await.unwrap();
    let submit = async |data: Vec<u8>| {
        let blob = Blob::new(namespace, data, None).unwrap();
        let height = client.blob_submit(&[blob.clone()], TxConfig::default()).await;
        height.map(|height| (height, blob))
    };

    let (height, large) = submit(vec![7; 600_000]).await.unwrap();
    let all = client.blob_get_all(height, &[namespace]).await.unwrap().unwrap();
    let found = client.blob_get(height, namespace, large.commitment).await.unwrap();
    // DISEQ's proofs do not fit the crate's type, so it passes none.
    let none: NamespaceProof = serde_json::from_value(json!({ "start": 0, "end": 1, "nodes": [] })).unwrap();
    let is_included = client.blob_included(height, namespace, &none, large.commitment).await.unwrap();
    let state = client.header_sync_state().await.unwrap();
    let other = Blob::new(namespace, vec![1], None).unwrap();
    let refusal = client.blob_get(height, namespace, other.commitment).await.unwrap_err().to_string();

    tokio::time::sleep(pause).await;
    let next = if arguments[1].starts_with("ws") {
        // Subscriptions that the client drops must not use up the calls of its connection.
        for _ in 0..150 {
            let _ = tokio::time::timeout(Duration::from_millis(20), client.blob_subscribe(namespace).next()).await;
        }
        let mut blocks = client.blob_subscribe(namespace);
        let (block, sent) = tokio::join!(blocks.next(), async {
            // The subscription has to be there first.
            tokio::time::sleep(Duration::from_millis(500)).await;
            submit(b"small".to_vec()).await.unwrap()
        });
        let mut block = block.unwrap().unwrap();
        while block.height < sent.0 {
            block = blocks.next().await.unwrap().unwrap();
        }
        block.height == sent.0 && block.blobs.unwrap()[0].data == sent.1.data
    } else {
        let (height, small) = submit(b"small".to_vec()).await.unwrap();
        client.blob_get(height, namespace, small.commitment).await.unwrap().data == small.data
    };
    let answers = json!({
        "all": all.len(),
        "isWhole": all[0].data == large.data && found.commitment == large.commitment,
        "isIncluded": is_included,
        "isSynced": state.height >= height && state.from_height == 1,
        "refusal": refusal.contains("blob: not found"),
        "isThereAfterPause": next,
    });
    println!("{answers}");
}
