package dev.stardust.ops.cli.docker.image;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.resource.Api;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/**
 * The parameters of {@code POST /build}.
 *
 * @param tags full references
 * @param options those options of the builder that the request sets directly
 * @param pull whether base images come from their registries, even if the cluster has them
 */
record BuildRequest(
        List<String> tags,
        String dockerfile,
        String target,
        Map<String, String> arguments,
        Map<String, String> labels,
        List<String> options,
        boolean pull,
        boolean quiet) {
    private static final List<String> UNSUPPORTED = List.of(
            "remote",
            "cachefrom",
            "extrahosts",
            "memory",
            "memswap",
            "cpushares",
            "cpusetcpus",
            "cpusetmems",
            "cpuperiod",
            "cpuquota",
            "cgroupparent",
            "shmsize",
            "ulimits",
            "squash",
            "networkmode",
            "isolation",
            "securityopt",
            "outputs");

    /** The values that clients send for an option that the user has not set. */
    private static final Pattern UNSET = Pattern.compile("(?i)|0|false|null|default|\\[]|\\{}");

    static BuildRequest of(Exchange exchange) {
        if (!exchange.query("version").matches("1?")) {
            throw DockerException.unsupported("BuildKit", "set DOCKER_BUILDKIT=0");
        }
        RegistryEndpoints.requirePlatform(exchange);
        List<String> unsupported = UNSUPPORTED.stream()
                .filter(name -> !exchange.queries(name).stream().allMatch(UNSET.asMatchPredicate()))
                .toList();
        if (!unsupported.isEmpty()) {
            throw DockerException.unsupported(
                    "the build options " + String.join(", ", unsupported),
                    "omit them, or build the image elsewhere and use 'docker load'");
        }
        return new BuildRequest(
                exchange.queries("t").stream()
                        .filter(tag -> !tag.isEmpty())
                        .map(tag -> ImageNames.newTag(tag, ""))
                        .toList(),
                exchange.query("dockerfile"),
                exchange.query("target"),
                map(exchange, "buildargs"),
                map(exchange, "labels"),
                exchange.flag("nocache") ? List.of("--no-cache") : List.of(),
                exchange.flag("pull"),
                exchange.flag("q"));
    }

    /** Skips a null value, which the builder would take from the gateway's environment. */
    private static Map<String, String> map(Exchange exchange, String parameter) {
        try {
            JsonNode given = Api.JSON.readTree(exchange.query(parameter));
            if (given instanceof ObjectNode object) {
                return Json.texts(object.removeNulls());
            } else if (given.isNull() || given.isMissingNode()) {
                return Map.of();
            }
        } catch (JsonProcessingException e) {
            // Reported below, without the values, which may be secrets.
        }
        throw DockerException.invalid("the parameter " + parameter + " must be a JSON object");
    }
}
