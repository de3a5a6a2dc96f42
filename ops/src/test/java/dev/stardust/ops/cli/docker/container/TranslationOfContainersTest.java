package dev.stardust.ops.cli.docker.container;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class TranslationOfContainersTest {
    private static final String TEST = "'Labels':{'org.testcontainers':'true'}";

    private Fixture gateway;

    @BeforeEach
    void create(@TempDir Path directory) throws IOException {
        gateway = new Fixture(directory);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "'Cmd':null|entry serve",
                "'Cmd':['other']|entry other",
                "'Entrypoint':['own']|own",
                "'Entrypoint':[''],'Cmd':['alone']|alone",
                "'Entrypoint':[]|serve"
            })
    void theCommandIsCompletedFromTheImageAsInDocker(String fields, String command) throws IOException {
        assertEquals(
                List.of(command.split(" ")),
                Json.strings(gateway.translate(fields).path("command")));
    }

    @Test
    void valuesStayText() throws IOException {
        JsonNode vm = gateway.translate("'Env':['B=${HOME} $$ \\n: #','C=010','UNSET'],'Cmd':['$A','a b','true']");
        assertEquals(Map.of("A", "image", "B", "${HOME} $$ \n: #", "C", "010"), Json.texts(vm.path("env")));
        assertEquals(List.of("entry", "$A", "a b", "true"), Json.strings(vm.path("command")));
    }

    @Test
    void onlyTheGuestsOfTestsExpire() throws IOException {
        assertEquals(60, gateway.translate(TEST).path("ttlS").asInt());
        assertFalse(gateway.translate("").has("ttlS"), "the image's label does not count");
    }

    @Test
    void allNamesHaveTheTokensPrefix() throws IOException {
        JsonNode vm = gateway.translate("'HostConfig':{'Binds':['My_data:/srv:ro']}");
        for (String name : List.of("/name", "/networks/0/name", "/volumes/0/name")) {
            assertTrue(vm.at(name).asText().startsWith("ci-dk-"), vm.toString());
        }
        assertTrue(vm.at("/volumes/0/readOnly").asBoolean());
        assertEquals("700MiB", vm.path("memory").asText());
    }

    @Test
    void anImagesVolumeIsSeparateOnlyWhereItMustOutliveTheRootDisk() {
        ObjectNode image = Fixture.json(Fixture.IMAGE).setAll(Fixture.json("{'Volumes':{'/data':{}}}"));
        assertEquals(List.of(), gateway.container("'HostConfig':{'AutoRemove':true}", image).mounts);
        assertEquals(List.of(), gateway.container(TEST + ",'Volumes':{'/x':{}}", image).mounts);
        for (String fields : List.of(
                "",
                "'Labels':{'com.docker.compose.project':'p'}",
                "'HostConfig':{'ReadonlyRootfs':true}",
                "'Volumes':{'/data/':{}}")) {
            assertEquals(
                    List.of("/data"),
                    gateway.container(fields, image).mounts.stream()
                            .map(Container.Mount::target)
                            .toList(),
                    fields);
        }
    }

    @Test
    void portsListenOnLoopbackUnlessTheyNameAnAddress() {
        Container container = gateway.container(
                "'HostConfig':{'PublishAllPorts':true,'PortBindings':{'81/tcp':[{'HostPort':''},{'HostIp':'0.0.0.0','HostPort':'8081'}]}}");
        assertEquals(
                List.of(
                        new Container.Port("127.0.0.1", 0, 81),
                        new Container.Port("0.0.0.0", 8081, 81),
                        new Container.Port("127.0.0.1", 0, 80)),
                PortRelay.wantedBy(container));
        assertTrue(PortRelay.check(container).get(0).contains("53/udp"));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "'NetworkMode':'host'|network mode 'host'",
                "'NetworkMode':'/donors'|network mode",
                "'NetworkMode':'missing'|not found",
                "'PidMode':'host'|pid: ",
                "'Devices':[{'PathOnHost':'/dev/fuse'}]|devices: ",
                "'VolumesFrom':['other']|VolumesFrom",
                "'Binds':['/var/run/docker.sock:/var/run/docker.sock']|Docker socket",
                "'Binds':['/a:/b:rshared']|rshared",
                "'Binds':['v1:/b','v2:/b/']|Duplicate mount point",
                "'FutureField':1|FutureField",
                "'PortBindings':{'53/udp':[{}]}|53/udp",
                "'PortBindings':{'80/tcp':[{'HostPort':'70000'}]}|70000",
                "'PortBindings':{'80/tcp':[{'HostIp':'example.org'}]}|IP address"
            })
    void aSettingThatCannotWorkIsRefusedByName(String setting, String message) {
        String fields = "'HostConfig':{" + setting + "}";
        DockerException failure = assertThrows(DockerException.class, () -> {
            gateway.translate(fields);
            PortRelay.check(gateway.container(fields));
        });
        assertTrue(failure.getMessage().contains(message), failure.getMessage());
    }

    @Test
    void aSettingWithoutEffectGetsAWarning() throws IOException {
        assertEquals(
                List.of(),
                gateway.warnings("'HostConfig':{'MemorySwappiness':-1,'CpuShares':0,'Dns':[],'Isolation':''}"));
        assertTrue(gateway.warnings("'HostConfig':{'CpuShares':5}").get(0).startsWith("cpu_shares: has no effect"));
    }
}
