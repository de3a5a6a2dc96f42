package dev.stardust.chunk.registry;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ReferenceTest {
    private static final String DIGEST = "sha256:" + "0123456789abcdef".repeat(4);

    @ParameterizedTest
    @CsvSource({
        "debian, docker.io/library/debian:latest, debian",
        "debian:12, docker.io/library/debian:12, debian-12",
        "team/app, docker.io/team/app:latest, team-app",
        "index.docker.io/debian, docker.io/library/debian:latest, debian",
        "127.0.0.1:5000/team/app:1.2, 127.0.0.1:5000/team/app:1.2, team-app-1-2",
        "localhost/app_x:V1, localhost/app_x:V1, app-x-v1",
        "[::1]:5000/app, [::1]:5000/app:latest, app",
        "quay.io/a/b__c.d:latest, quay.io/a/b__c.d:latest, a-b-c-d"
    })
    void namesAreReadAsDockerDoes(String text, String whole, String name) {
        Reference reference = Reference.parse(text, Reference.DOCKER);
        assertEquals(whole, reference.toString());
        assertEquals(name, reference.imageName());
        assertEquals(reference, Reference.parse(whole, "elsewhere"));
    }

    @Test
    void derivesShortNamesForDigestsAndLongReferences() {
        Reference exact = Reference.parse("debian@" + DIGEST, Reference.DOCKER);
        assertEquals("docker.io/library/debian@" + DIGEST, exact.toString());
        assertEquals("debian-0123456789ab", exact.imageName());
        assertEquals(
                DIGEST, Reference.parse("debian:12@" + DIGEST, Reference.DOCKER).version());
        String one = Reference.parse("x.io/" + "long/".repeat(10) + "a", "x").imageName();
        String two = Reference.parse("x.io/" + "long/".repeat(10) + "b", "x").imageName();
        assertTrue(one.matches("long-[a-z0-9-]{1,35}") && !one.equals(two), one);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "Debian",
                "a b",
                "a//b",
                "host.x/",
                ":1",
                "a:b:c",
                "a@sha256:12",
                "-x",
                "u@h.io/app",
                "a/../b"
            })
    void rejectsInvalidReferences(String text) {
        assertThrows(ClusterException.class, () -> Reference.parse(text, Reference.DOCKER));
    }

    @Test
    void settingsSelectTheDefaultRegistryAndMirrors() {
        Registries none = new Registries("", "");
        assertFalse(none.tell("debian"));
        assertTrue(none.tell("quay.io/a/b"));
        Registries some = new Registries("http://reg:5000", "http://m1:80, quay.io=m2");
        assertTrue(some.tell("debian"));
        assertEquals("reg:5000/debian:latest", some.reference("debian").toString());
        assertTrue(some.home(some.reference("debian"), false).plain());
        Reference docker = some.reference("docker.io/debian");
        assertEquals(
                List.of(new Source("m1:80", "library/debian", true), new Source("docker.io", "library/debian", false)),
                some.sources(docker, false));
        assertEquals(
                "m2/a/b",
                some.sources(some.reference("quay.io/a/b"), false).get(0).toString());
        assertThrows(ClusterException.class, () -> some.sources(docker, true));
        assertThrows(ClusterException.class, () -> new Registries("a/b", ""));
    }

    @Test
    void retryAfterIsSecondsOrADate() {
        assertEquals(7, RegistryClient.retryAfter("7", 1));
        assertEquals(1, RegistryClient.retryAfter("soon", 1));
        String date = DateTimeFormatter.RFC_1123_DATE_TIME.format(
                ZonedDateTime.now(ZoneOffset.UTC).plusSeconds(100));
        long seconds = RegistryClient.retryAfter(date, 1);
        assertTrue(seconds > 90 && seconds <= 100, () -> "" + seconds);
    }
}
