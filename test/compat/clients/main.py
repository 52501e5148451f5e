"""Uses the client that openapi-python-client made of /openapi.json; prints what test/compat/generated-clients.test.ts expects."""
import base64
import json
import sys

from diseq_node_client import AuthenticatedClient
from diseq_node_client.api.blocks import get_block
from diseq_node_client.api.messages import submit_messages
from diseq_node_client.api.node import get_status
from diseq_node_client.api.proofs import get_trie_proof
from diseq_node_client.models import MessageInput, SubmitMessagesWait

client = AuthenticatedClient(base_url=sys.argv[1], token=sys.argv[2], timeout=60)
message = MessageInput(data=base64.b64encode(b'from Python').decode(), timestamp=4_000_000_000)
sent = submit_messages.sync(client=client, body=[message], wait=SubmitMessagesWait.FINAL)
block = get_block.sync('latest', client=client)
print(json.dumps({
    'startedAt': get_status.sync(client=client).started_at,
    'id': sent.ids[0],
    'state': sent.messages[0].state,
    'timestamp': block.messages[0].timestamp,
    'data': base64.b64decode(block.messages[0].data).decode(),
    'time': block.time,
    'genesisTime': get_block.sync('0', client=client).time,
    'isAbsent': get_trie_proof.sync('00' * 32, client=client).proof.absent,
}))  # fmt: skip
