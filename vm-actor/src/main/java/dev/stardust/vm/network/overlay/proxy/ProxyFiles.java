package dev.stardust.vm.network.overlay.proxy;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;

/** The files of a proxy. Only root can read them: HAProxy does so before it changes its user. */
record ProxyFiles(Path directory) {
    void create() throws IOException {
        Files.createDirectories(directory.resolve("empty"), OwnerOnly.directory());
    }

    Path control() {
        return directory.resolve("control");
    }

    Path pid() {
        return directory.resolve("pid");
    }

    /** The name depends on the text, so a process's arguments show which configuration it has. */
    Path configuration(String text) {
        return directory.resolve(Sha256.of(text) + ".cfg");
    }

    Path map(ProxyPlan.Table table) {
        return directory.resolve(table.name().toLowerCase(Locale.ROOT) + ".map");
    }

    Path certificateList() {
        return directory.resolve("certificates.list");
    }

    /** A host name can be too long for a file name. */
    Path certificate(String host) {
        return directory.resolve(Sha256.of(host) + ".pem");
    }

    /** Whether private keys may be written here. */
    boolean isInMemory() throws IOException {
        return Files.getFileStore(directory).type().equals("tmpfs");
    }

    static void write(Path file, String text) throws IOException {
        AtomicWrite.to(file).viaPrivateFile("new-", ".tmp").write(text);
    }
}
