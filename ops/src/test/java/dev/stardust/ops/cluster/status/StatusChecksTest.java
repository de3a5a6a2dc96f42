package dev.stardust.ops.cluster.status;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Checks.Finding;
import dev.stardust.ops.resource.Operation;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Plants each problem of a status command in the responses that {@code stardust doctor} gets. */
class StatusChecksTest {
    private final Map<String, String> responses = new HashMap<>(Map.of(
            "/nodes",
            "[{'name':'a','state':'alive','freeMib':512,'reason':''}]",
            "/kernels",
            "[{'name':'k','default':true}]",
            "/vms",
            "[{'name':'v','state':'running','reason':''},{'name':'w','state':'stopped','reason':'requested'}]",
            "/deployments",
            "[{'name':'d','state':'updating'}]",
            "/volumes",
            "[{'name':'v','copies':{'state':'single','reason':''}}]",
            "/tiers",
            "{'hosts':[{'name':'a','problem':'','tiers':[{'tier':'l2','problem':''}]}]}",
            "/cluster/buckets",
            "[{'name':'s3://b','problem':''}]",
            "/cluster/encryption",
            "{'state':'off','hosts':[{'name':'a','state':'off','problem':'no key','warnings':[]}]}",
            "/usage/file-systems",
            "[{'kind':'volume','name':'v','usedPercent':89}]",
            "/usage",
            "{'warnings':[]}"));

    StatusChecksTest() {
        responses.put("/ingress", "{'problems':[]}");
    }

    private List<Finding> problems() {
        StatusChecks.Api api = new StatusChecks.Api() {
            @Override
            public <R> R get(Operation<Void, R> operation) {
                String json = responses.get(operation.path());
                if (json == null) {
                    throw new ClusterException(ErrorCode.TIMEOUT, "no response for " + operation.path());
                }
                try {
                    return new ObjectMapper().readValue(json.replace('\'', '"'), operation.answer());
                } catch (JsonProcessingException e) {
                    throw new AssertionError(e);
                }
            }
        };
        return StatusChecks.all(api, "stardust up").stream()
                .filter(finding -> !finding.status().equals("ok"))
                .toList();
    }

    @Test
    void healthyClusterHasNoProblem() {
        assertEquals(List.of(), problems());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
            /nodes | [{'name':'a','state':'alive','freeMib':512,'reason':'drained'}] | drained
            /nodes | [{'name':'a','state':'alive','freeMib':100,'reason':''}] | 256 MiB
            /kernels | [] | no default kernel
            /vms | [{'name':'v','state':'failed','reason':'no disk'}] | v has failed: no disk
            /vms | [{'name':'v','state':'running','deployment':'','restart':'always','crash':'keeps restarting'}] | v keeps restarting
            /vms | [{'name':'v','state':'running','health':'unhealthy'}] | v is unhealthy
            /vms | [{'name':'v','state':'running','reason':'waits for disk space'}] | disk space
            /deployments | [{'name':'d','state':'degraded','cause':'halted'}] | d is degraded: halted
            /deployments | [{'name':'d','status':'halted'}] | not checked: the node is too old
            /volumes | [{'name':'v','copies':{'state':'degraded','reason':'b is dead'}}] | b is dead
            /ingress | {'problems':[{'message':'a.test expires','fix':'renew'}]} | a.test expires
            /tiers | {'hosts':[{'name':'a','problem':'','tiers':[{'tier':'l4','problem':'denied'}]}]} | l4 of a: denied
            /cluster/buckets | [{'name':'s3://b','problem':'denied'}] | s3://b: denied
            /cluster/encryption | {'state':'converting','hosts':[]} | not finished
            /cluster/encryption | {'state':'encrypted','hosts':[{'name':'a','state':'encrypted','warnings':['old key']}]} | old key
            /usage/file-systems | [{'kind':'volume','name':'v','usedPercent':90}] | volume v is 90% full
            /usage/file-systems | [{'kind':'root-disk','name':'v','usedPercent':99}] | root disk of v is 99% full
            /usage | {'warnings':['damaged']} | damaged
            /usage | | not checked
            """)
    void problemIsReported(String path, String response, String text) {
        responses.put(path, response);
        List<Finding> found = problems();
        assertEquals(1, found.size(), found::toString);
        assertTrue(found.get(0).message().contains(text), found::toString);
    }

    @Test
    void longListIsCut() {
        responses.put(
                "/vms", Collections.nCopies(500, "{'name':'v','state':'lost'}").toString());
        assertEquals("and 490 more", problems().get(10).message());
    }
}
