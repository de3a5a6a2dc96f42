package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.guest.GuestProgram;
import dev.stardust.ops.tools.copy.AgentCommand;
import dev.stardust.ops.tools.copy.ContentSource;
import dev.stardust.ops.tools.copy.ContentTarget;
import dev.stardust.ops.tools.copy.Copy;
import dev.stardust.ops.tools.copy.FileStatus;
import dev.stardust.ops.tools.copy.Source;
import dev.stardust.ops.tools.copy.Target;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.Optional;

/** Copies files between a guest and tar archives, with the guest agent. */
record GuestFiles(ApiClient client, String vm) {
    /** Unpacks an archive, which may be compressed, into an existing directory. */
    void unpack(InputStream archive, String directory) throws IOException {
        try (Target target = AgentCommand.target(GuestProgram.start(client, vm, AgentCommand.unpacking(directory)))) {
            FileStatus there = FileStatus.at(target);
            if (!there.directory()) {
                throw there.exists()
                        ? DockerException.invalid("extraction point is not a directory")
                        : missing(directory);
            }
            copy(ContentSource.of(archive, target), target, "", directory);
        }
    }

    /** Writes one file, whose directory must exist. */
    void write(String path, byte[] content) throws IOException {
        try (Target target = AgentCommand.target(GuestProgram.start(client, vm, AgentCommand.unpacking(path)))) {
            copy(new ContentSource(new ByteArrayInputStream(content)), target, "", path);
        }
    }

    /** Reads one small file. */
    byte[] read(String path, int maxBytes) throws IOException {
        ByteArrayOutputStream content = new ByteArrayOutputStream();
        try (Source source = source(path, true)) {
            new Copy(source, new ContentTarget(content, false), true, false, skipped -> {}, done -> {
                        if (done > maxBytes) {
                            throw new UncheckedIOException(
                                    new IOException(path + " in the guest has more than " + maxBytes + " bytes"));
                        }
                    })
                    .run("file", false, "-", false);
        }
        return content.toByteArray();
    }

    void pack(String path, OutputStream out) throws IOException {
        try (Source source = source(path, isDirectory(path))) {
            copy(source, new ContentTarget(out, true), path.endsWith("/.") ? "" : nameOf(path), "-");
        }
    }

    /** Returns the value of Docker's {@code X-Docker-Container-Path-Stat}, before its encoding. */
    ObjectNode stat(String path) throws IOException {
        Optional<FileStatus> found;
        try (Source source = source(path, isDirectory(path))) {
            found = FileStatus.first(source);
        }
        if (found.isEmpty()) {
            throw resolve(path).exists()
                    ? new DockerException(500, "cannot read " + path + " in container " + vm)
                    : missing(path);
        }
        FileStatus entry = found.get();
        // The type bits are those of Go's FileMode.
        long type = entry.directory() ? 1L << 31 : entry.link() ? 1L << 27 : 0;
        return Json.object()
                .put("name", path.endsWith("/.") ? "." : nameOf(path))
                .put("size", entry.size())
                .put("mode", type | entry.permissions())
                .put("mtime", Instant.ofEpochSecond(entry.seconds()).toString())
                .put("linkTarget", entry.link() ? resolve(path).path() : "");
    }

    private FileStatus resolve(String path) throws IOException {
        try (Target target = AgentCommand.target(GuestProgram.start(client, vm, AgentCommand.unpacking(path)))) {
            return FileStatus.at(target);
        }
    }

    private DockerException missing(String path) {
        return DockerException.notFound("Could not find the file " + path + " in container " + vm);
    }

    private static boolean isDirectory(String path) {
        return path.endsWith("/") || path.endsWith("/.");
    }

    private static String nameOf(String path) {
        return path.replaceFirst("/+$", "").replaceFirst("(?s).*/", "");
    }

    private Source source(String path, boolean follow) {
        return AgentCommand.source(GuestProgram.start(client, vm, AgentCommand.packing(path, follow)));
    }

    private static void copy(Source source, Target target, String name, String typed) throws IOException {
        new Copy(source, target, true, false, skipped -> {}, done -> {}).run(name, false, typed, false);
    }
}
