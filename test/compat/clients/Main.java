// Uses the client that openapi-generator made of /openapi.json; prints what test/compat/generated-clients.test.ts expects.
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.api.BlocksApi;
import org.openapitools.client.api.MessagesApi;
import org.openapitools.client.api.NodeApi;
import org.openapitools.client.api.ProofsApi;
import org.openapitools.client.model.Block;
import org.openapitools.client.model.MessageInput;
import org.openapitools.client.model.Submitted;

public class Main {
  public static void main(String[] arguments) throws Exception {
    ApiClient client = new ApiClient();
    client.updateBaseUri(arguments[0]);
    client.setRequestInterceptor(request -> request.header("Authorization", "Bearer " + arguments[1]));
    MessageInput message = new MessageInput().data("from Java".getBytes(StandardCharsets.UTF_8)).timestamp(4_000_000_000L);
    Submitted sent = new MessagesApi(client).submitMessages(List.of(message), "final", null, null, null);
    Block block = new BlocksApi(client).getBlock("latest");
    Map<String, Object> read = new LinkedHashMap<>();
    read.put("startedAt", new NodeApi(client).getStatus().getStartedAt());
    read.put("id", sent.getIds().get(0));
    read.put("state", sent.getMessages().get(0).getState().getValue());
    read.put("timestamp", block.getMessages().get(0).getTimestamp());
    read.put("data", new String(block.getMessages().get(0).getData(), StandardCharsets.UTF_8));
    read.put("time", block.getTime());
    read.put("genesisTime", new BlocksApi(client).getBlock("0").getTime());
    read.put("isAbsent", new ProofsApi(client).getTrieProof("00".repeat(32), null, null).getProof().getTrieProofProofAnyOf().getAbsent());
    System.out.println(new ObjectMapper().writeValueAsString(read));
  }
}
