package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.docker.image.Images;
import dev.stardust.ops.cli.docker.state.Events;
import dev.stardust.ops.cli.docker.state.Scope;
import dev.stardust.ops.resource.Api;
import dev.stardust.ops.resource.Tokens;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;

/** The parts of a gateway that need no node. JSON is written with single quotes. */
final class Fixture {
    static final String IMAGE = "{'Entrypoint':['entry'],'Cmd':['serve'],'Env':['A=image','B=image'],'User':'app',"
            + "'ExposedPorts':{'80/tcp':{},'53/udp':{}},'Labels':{'org.testcontainers':'true'}}";

    private static final HostAbilities HOSTS = new HostAbilities(true, true, true);

    final Scope scope;
    final Containers containers;
    final DockerNetworks networks;
    final DockerVolumes volumes;

    Fixture(Path directory) throws IOException {
        scope = new Scope(
                new ApiClient("127.0.0.1:1", ""),
                new Tokens.Token("ci", "operator", "ci", null, null, null, null, null),
                directory,
                "01234567");
        Events events = new Events();
        containers = new Containers(scope, events);
        networks = new DockerNetworks(scope, containers, events);
        volumes = new DockerVolumes(scope, containers, events);
    }

    static ObjectNode json(String text) {
        try {
            return (ObjectNode) Api.JSON.readTree(text.replace('\'', '"'));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    Container container(String fields) {
        return container(fields, json(IMAGE));
    }

    Container container(String fields, ObjectNode image) {
        ObjectNode request = json("{" + fields + "}").put("Image", "app");
        Container container = ContainerRequest.parse(request, new Images.Image("app", "sha256:0", image), scope);
        container.name = "web";
        networks.join(container, request.at("/NetworkingConfig/EndpointsConfig"));
        volumes.provideFor(container);
        return container;
    }

    JsonNode translate(String fields) throws IOException {
        return translate(container(fields));
    }

    JsonNode translate(Container container) throws IOException {
        return requests().of(container, HOSTS, false);
    }

    List<String> warnings(String fields) throws IOException {
        return requests().check(container(fields), HOSTS, false);
    }

    private VmRequests requests() {
        return new VmRequests(
                scope, new GuestDefaults(true, GuestDefaults.Isolation.auto, "700MiB", 60), networks, volumes);
    }
}
