package dev.stardust.ops.tools.build;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chunk.store.file.ProcessContext;
import dev.stardust.chunk.store.file.Tool;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs the real apt against a signed mirror in a directory, on a host that has no sources and accepts unsigned ones. */
class DebianArchiveTest {
    @TempDir
    static Path signed;

    @TempDir
    Path directory;

    private final Map<String, String> environment = new HashMap<>();

    private static String shell(Path in, String script) throws IOException {
        return Tool.run(
                "bash",
                "in a test",
                List.of("bash", "-euc", "cd \"$1\"\n" + script, "bash", in.toString(), signed.toString()));
    }

    @BeforeAll
    static void signMirror() throws IOException {
        shell(
                signed,
                """
                export GNUPGHOME=$PWD
                trap 'gpgconf --kill gpg-agent' EXIT
                gpg --batch --passphrase '' --quick-generate-key mirror ed25519 sign never
                gpg --export >key.gpg
                mkdir -p mirror/dists/bookworm/main/binary-amd64
                printf genuine >mirror/kernel.deb
                cd mirror/dists/bookworm
                list=main/binary-amd64/Packages
                entry() {
                  printf '%s\\n' "$@" 'Version: 1' 'Architecture: amd64' 'Filename: kernel.deb' 'Size: 7'
                  printf 'SHA256: %.64s\\n\\n' "$(sha256sum ../../kernel.deb)"
                }
                entry 'Package: linux-image-cloud-amd64' 'Depends: linux-image-6.1.0-1-cloud-amd64' >$list
                entry 'Package: linux-image-6.1.0-1-cloud-amd64' >>$list
                printf '%s\\n' 'Codename: bookworm' 'Label: genuine' "Date: $(LC_ALL=C date -Ru)" SHA256: >Release
                printf ' %.64s %s %s\\n' "$(sha256sum $list)" "$(wc -c <$list)" $list >>Release
                gpg --clearsign -o InRelease Release
                """);
    }

    @BeforeEach
    void createHost() throws IOException {
        shell(
                directory,
                """
                cp -R "$2/mirror" .
                mkdir -p bin host/{etc/apt/{apt.conf,sources.list,preferences}.d,var/lib/apt/lists,var/cache/apt}
                cat >apt.conf <<END
                Dir "$PWD/host";
                Dir::State::status "/dev/null";
                Acquire::AllowInsecureRepositories "true";
                APT::Get::AllowUnauthenticated "true";
                END
                # Makes the test's mirror the default of the real mmdebstrap.
                printf '#!/bin/sh\\nexec %s "$@" copy://%s\\n' "$(command -v mmdebstrap)" "$PWD/mirror" >bin/mmdebstrap
                chmod +x bin/mmdebstrap
                """);
        environment.put("PATH", directory.resolve("bin") + ":" + System.getenv("PATH"));
        environment.put("APT_CONFIG", directory.resolve("apt.conf").toString());
        environment.put("XDG_CACHE_HOME", directory.resolve("my cache").toString());
        environment.put(DebianArchive.MIRROR, "copy:" + directory.resolve("mirror"));
        environment.put(DebianArchive.KEYRING, signed.resolve("key.gpg").toString());
    }

    private String kernel() {
        AtomicReference<String> content = new AtomicReference<>();
        new ProcessContext(directory, environment).run(() -> {
            try {
                content.set(Files.readString(CloudKernel.newest().download()));
                return 0;
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
        return content.get();
    }

    private void assertRefused(String reason) {
        String message = assertThrows(UncheckedIOException.class, this::kernel).getMessage();
        assertTrue(message.contains(reason), message);
    }

    @Test
    void hostWithoutDebianSourcesUsesTheDefaultMirror() {
        environment.remove(DebianArchive.MIRROR);
        assertEquals("genuine", kernel());
    }

    @Test
    void hostWithDebianSourcesUsesThem() throws IOException {
        environment.remove(DebianArchive.MIRROR);
        shell(
                directory,
                "echo deb copy:$PWD/mirror bookworm main >host/etc/apt/sources.list; APT_CONFIG=apt.conf apt-get update");
        assertEquals("genuine", kernel());
        assertFalse(Files.exists(directory.resolve("my cache/stardust/apt")));
    }

    @Test
    void cachedKernelWorksOfflineButNotWithoutItsKey() throws IOException {
        environment.put(DebianArchive.MIRROR, "file:" + directory.resolve("mirror"));
        assertEquals("genuine", kernel());
        shell(directory, "mv mirror away; touch -d '2 days ago' */stardust/apt/*/updated");
        assertEquals("genuine", kernel());
        shell(directory, "mv away mirror");
        environment.remove(DebianArchive.KEYRING);
        assertRefused("is not signed");
    }

    @ParameterizedTest
    @CsvSource({
        "printf altered >kernel.deb, Hash Sum mismatch",
        "sed -i s/kernel/attack/ dists/*/*/*/Packages, Hash Sum mismatch",
        "sed -i s/genuine/altered/ dists/*/InRelease, is not signed",
        "rm dists/*/InRelease, is not signed"
    })
    void tamperedMirrorIsRefused(String change, String reason) throws IOException {
        shell(directory.resolve("mirror"), change);
        assertRefused(reason);
    }

    @Test
    void invalidSettingsAreNamed() {
        environment.put(DebianArchive.KEYRING, "apt.conf");
        assertRefused("is not a binary keyring");
        environment.put(DebianArchive.MIRROR, "[trusted=yes] copy:" + directory);
        assertRefused("STARDUST_DEBIAN_MIRROR is invalid");
        environment.put(DebianArchive.MIRROR, "http://user:secret@127.0.0.1:1/debian");
        assertRefused("contains credentials");
    }

    @Test
    void bundledKeysAreThoseOfDebian12And13() throws IOException {
        try (var keys = DebianArchive.class.getResourceAsStream("debian-archive-keys.gpg")) {
            Files.copy(keys, directory.resolve("keys"));
        }
        assertEquals(
                List.of(
                        "B8B80B5B623EAB6AD8775C45B7C5D7D6350947F8",
                        "05AB90340C0C5E797F44A8C8254CF3B5AEC0A8F0",
                        "04B54C3CDCA79751B16BC6B5225629DF75B188BD",
                        "5E04A1E3223A19A20706E20F9904613D4CCE68C6"),
                shell(directory, "gpg -q --homedir . --show-keys keys 2>&1 | grep -oE '[0-9A-F]{40}'")
                        .lines()
                        .toList());
    }
}
