package dev.stardust.ops.compose;

import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.tools.copy.DirectoryValue;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.zip.GZIPOutputStream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/** Translates secrets, configs and copied bind mounts into files that the cluster stores. */
final class ServiceFiles {
    private static final int READABLE = 0444;
    private static final int PERMISSIONS = 0777;

    private final Translation translation;
    private final Project project;
    private final Findings findings;

    ServiceFiles(Translation translation) {
        this.translation = translation;
        project = translation.project;
        findings = project.findings;
    }

    Value copy(Value vm, Value mount, Path source, String target) throws IOException {
        String key = vm.get("name").text + ".file" + target.replace('/', '.') + "-"
                + Sha256.of(target).substring(0, 4);
        Value file = mount.newMap().put("path", target);
        if (Files.isDirectory(source)) {
            return file.put(
                    "secret",
                    recorded(translation.stored(key, mount, true, () -> DirectoryValue.pack(source)), target, source));
        }
        Map<String, Object> status = Files.readAttributes(source, "unix:mode,uid,gid");
        return owned(
                file.put("secret", storedFile(key, mount.newScalar(source.toString()), target)),
                (Integer) status.get("mode"),
                (Integer) status.get("uid"),
                (Integer) status.get("gid"));
    }

    Value emptyDirectory(Value mount, Path source) {
        String target = mount.get("target").text;
        return mount.newMap()
                .put("path", target)
                .put(
                        "secret",
                        recorded(
                                translation.stored(FileCopy.EMPTY_DIRECTORY, mount, true, ServiceFiles::packNothing),
                                target,
                                source));
    }

    private Value recorded(Value secret, String target, Path source) {
        translation.copies.add(new FileCopy(secret.text, target, source.toString()));
        return secret;
    }

    /** Returns an archive like those of {@link DirectoryValue#pack}. */
    private static byte[] packNothing() throws IOException {
        ByteArrayOutputStream packed = new ByteArrayOutputStream();
        try (TarArchiveOutputStream tar = new TarArchiveOutputStream(new GZIPOutputStream(packed))) {
            TarArchiveEntry root = new TarArchiveEntry("./");
            root.setModTime(0);
            tar.putArchiveEntry(root);
            tar.closeArchiveEntry();
        }
        return packed.toByteArray();
    }

    private Value storedFile(String key, Value path, String target) {
        Path file = project.existing(path);
        if (file.toFile().length() > DirectoryValue.MAX_BYTES) {
            throw path.error(project.shown(file) + " is too large to copy into the cluster: the limit is "
                    + (DirectoryValue.MAX_BYTES >> 20) + " MiB. Bind it, or put it in the image");
        }
        return recorded(translation.stored(key, path, false, () -> Files.readAllBytes(file)), target, file);
    }

    private static Value owned(Value file, int mode, int uid, int gid) {
        return file.put("mode", mode == READABLE ? null : String.format("%04o", mode & PERMISSIONS))
                .put("uid", uid == 0 ? null : uid)
                .put("gid", gid == 0 ? null : gid);
    }

    void addFile(Value vm, String path, String kind, Value use) {
        String source = use.get("source").string();
        Value definition = project.definition(kind, source, use);
        String key = kind + "." + source;
        String own = Definitions.ownName(source, definition);
        Value secret;
        if (Definitions.isExternal(definition)) {
            secret = use.newScalar(own);
        } else if (definition.has("file")) {
            secret = storedFile(key, definition.get("file"), use.get("target").text);
        } else if (definition.has("environment")) {
            Value variable = definition.get("environment");
            if (project.variable(variable.string()) == null) {
                throw variable.error(
                        "the variable " + variable.text + " is not set: set it in the environment or in .env");
            }
            secret = translation.stored(key, project.inherited(variable.text, variable));
        } else if (definition.has("content")) {
            secret = translation.stored(key, definition.get("content"));
        } else {
            throw definition.error(source + " needs 'file', 'environment', 'content' or 'external: true'");
        }
        if (own != null && !Definitions.isExternal(definition)) {
            findings.warn(definition.get("name").at, key + ".name", "has no effect: it needs 'external: true'");
        }
        vm.get("files")
                .items
                .add(owned(
                        use.newMap().put("path", use.get("target").text).put("secret", secret),
                        use.get("mode").mode(READABLE),
                        use.get("uid").number(0),
                        use.get("gid").number(0)));
        UnusedKeys.report(findings, "use", path + "." + kind, use);
        UnusedKeys.report(findings, "file", key, definition);
    }
}
