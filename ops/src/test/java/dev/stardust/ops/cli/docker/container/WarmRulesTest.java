package dev.stardust.ops.cli.docker.container;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WarmRulesTest {
    private Fixture gateway;
    private StagedFiles files;

    @BeforeEach
    void create(@TempDir Path directory) throws IOException {
        gateway = new Fixture(directory);
        files = new StagedFiles(gateway.scope, List.of());
    }

    private String whyCold(String fields) {
        return WarmRules.whyCold(gateway.container(fields)).orElse("warm");
    }

    @Test
    void aServiceWithOutsideStateStartsCold() {
        assertEquals("warm", whyCold(""));
        assertTrue(whyCold("'Labels':{'dev.stardust.warm':'false'}").contains("label"));
        assertTrue(whyCold("'HostConfig':{'Binds':['data:/data']}").contains("volume"));
        assertTrue(whyCold("'OpenStdin':true").contains("standard input"));
        assertTrue(whyCold("'HostConfig':{'ExtraHosts':['db:host-gateway']}").contains("extra hosts"));
    }

    @Test
    void namesOfPeersAreFoundInVariablesAndFiles() throws IOException {
        Container app = gateway.container("'Env':['URL=postgres://DB:5432/x']");
        Container database = staged("app.yml", "host: app\nother: dbs", 0644, 1);
        app.networks = Map.of("test", List.of("app"));
        database.networks = Map.of("test", List.of("db"));
        List<Container> all = List.of(app, database);
        assertEquals(Set.of("db"), WarmRules.namedBy(app, all, files));
        assertEquals(Set.of("app"), WarmRules.namedBy(database, all, files));
        app.networks = Map.of("another", List.of("app"));
        assertEquals(Set.of(), WarmRules.namedBy(database, all, files));
    }

    @Test
    void onlyATestsContainerOnTheDefaultNetworkTakesASpare() {
        Container ofTest = gateway.container("'Labels':{'org.testcontainers':'true'}");
        assertTrue(WarmRules.takesSpare(ofTest));
        assertFalse(WarmRules.takesSpare(gateway.container("")));
        ofTest.networks = Map.of("test", List.of());
        assertFalse(WarmRules.takesSpare(ofTest));
    }

    @Test
    void aDonorExpiresAndHasNoEgress() throws IOException {
        Container twin = Donor.twinOf(
                gateway.container("'HostConfig':{'RestartPolicy':{'Name':'always'}}"), gateway.scope, Set.of());
        JsonNode vm = gateway.translate(twin);
        assertEquals("none", vm.path("egress").asText());
        assertNotEquals(gateway.translate("").path("networks"), vm.path("networks"));
        assertTrue(vm.has("ttlS") && !vm.has("restart") && !vm.has("ports"), vm.toString());
    }

    @Test
    void copiedFilesCountWithoutTheirTimes() throws IOException {
        String digest = digest("seed.sql", "insert", 0644, 1);
        assertEquals(digest, digest("seed.sql", "insert", 0644, 5_000));
        assertNotEquals(digest, digest("seed.sql", "update", 0644, 1));
        assertNotEquals(digest, digest("other.sql", "insert", 0644, 1));
        assertNotEquals(digest, digest("seed.sql", "insert", 0755, 1));
    }

    private String digest(String name, String content, int mode, long timeMs) throws IOException {
        return files.digest(staged(name, content, mode, timeMs));
    }

    private Container staged(String name, String content, int mode, long timeMs) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (TarArchiveOutputStream tar = new TarArchiveOutputStream(bytes)) {
            TarArchiveEntry entry = new TarArchiveEntry(name);
            entry.setSize(content.length());
            entry.setMode(mode);
            entry.setModTime(timeMs);
            tar.putArchiveEntry(entry);
            tar.write(content.getBytes(StandardCharsets.UTF_8));
            tar.closeArchiveEntry();
        }
        Container container = gateway.container("");
        files.stage(container, files.receive(new ByteArrayInputStream(bytes.toByteArray())));
        return container;
    }

    @Test
    void readinessCountsListenersAndWaitsForDisks() throws IOException {
        assertEquals(
                Set.of(5432, 80),
                Donor.listeningPorts(
                        """
                  sl  local_address rem_address   st
                   0: 00000000:1538 00000000:0000 0A 00000000:00000000
                   1: 0100007F:1F90 0100007F:9C40 01 00000000:00000000
                   0: 00000000000000000000000000000000:0050 00000000000000000000000000000000:0000 0A 00000000:00000000
                """));
        assertArrayEquals(new long[] {60, 80}, Donor.ticks("cpu  10 0 20 100 30 0 0 0 0 0\ncpu0 1 2\ncpu1 1 2\n"));
        assertThrows(IOException.class, () -> Donor.ticks("cpu  -1"));
    }
}
