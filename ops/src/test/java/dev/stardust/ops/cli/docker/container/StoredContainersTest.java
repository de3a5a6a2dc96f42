package dev.stardust.ops.cli.docker.container;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.resource.Api;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StoredContainersTest {
    private static final String GOLDEN =
            """
            {'version':1,'key':'abc','value':{'id':'abc','vm':'dk-abc','imageId':'sha256:1','created':'2027-01-01T00:00:00Z',
            'config':{'Image':'app','Cmd':['serve']},'hostConfig':{'AutoRemove':false},
            'mounts':[{'type':'volume','source':'data','target':'/data','readOnly':false,'copies':true}],'name':'web',
            'networks':{'bridge':[]},'status':'running','hasVm':true,'provisioned':true,'exitCode':0,'error':'',
            'startedAt':'2027-01-01T00:00:01Z','finishedAt':'0001-01-01T00:00:00Z',
            'lastPorts':[{'address':'127.0.0.1','hostPort':8080,'guestPort':80}]}}""";

    @TempDir
    private Path directory;

    private Path write(String text) throws IOException {
        return Files.writeString(
                Files.createDirectories(directory.resolve("containers")).resolve(Sha256.of("abc") + ".json"),
                text.replace('\'', '"'));
    }

    @Test
    void version1IsReadAndWrittenUnchanged() throws IOException {
        Path file = write(GOLDEN);
        Containers containers = new Fixture(directory).containers;
        Container container = containers.require("/web");
        assertEquals(List.of(new Container.Port("127.0.0.1", 8080, 80)), container.lastPorts);
        containers.save(container);
        assertEquals(Fixture.json(GOLDEN), Api.JSON.readTree(file.toFile()));
    }

    @Test
    void aDamagedOrNewerFileIsNamed() throws IOException {
        for (String text : List.of(GOLDEN.substring(0, 50), GOLDEN.replace("'version':1", "'version':2"))) {
            Path file = write(text);
            assertTrue(assertThrows(IOException.class, () -> new Fixture(directory))
                    .getMessage()
                    .contains(file.toString()));
        }
    }

    @Test
    void onlyAUsersContainersOutliveTheGateway() throws IOException {
        Fixture gateway = new Fixture(directory);
        gateway.containers.name(gateway.container(""), "kept");
        gateway.containers.name(gateway.container("'Labels':{'org.testcontainers':'true'}"), "test");
        assertEquals(
                409,
                assertThrows(DockerException.class, () -> gateway.containers.name(gateway.container(""), "test"))
                        .status());
        assertEquals(
                List.of("kept"),
                new Fixture(directory)
                        .containers.all().stream().map(each -> each.name).toList());
    }
}
