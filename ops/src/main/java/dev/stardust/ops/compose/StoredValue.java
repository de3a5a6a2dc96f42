package dev.stardust.ops.compose;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/** A value that a translated file refers to as a secret, and that must be stored in the cluster before the deploy. */
public final class StoredValue {
    /** Reads the value, which is large for some files. */
    @FunctionalInterface
    interface Content {
        byte[] read() throws IOException;
    }

    private final String name;
    private final String key;
    private final boolean directory;
    private Content content;
    private final List<Value> references = new ArrayList<>();

    StoredValue(String project, String key, boolean directory, Content content) {
        this.name = Names.ofSecret(project + "." + key);
        this.key = key;
        this.directory = directory;
        this.content = content;
    }

    public String name() {
        return name;
    }

    public boolean directory() {
        return directory;
    }

    public byte[] read() throws IOException {
        return content.read();
    }

    /** Keeps the value in memory, so that its files can be deleted. Returns its size in bytes. */
    int load() throws IOException {
        byte[] data = content.read();
        content = () -> data;
        return data.length;
    }

    Value reference(Value place) {
        Value reference = place.newScalar(name);
        references.add(reference);
        return reference;
    }

    /** Returns this value as another project stores it. */
    StoredValue inProject(String project) {
        return new StoredValue(project, key, directory, content);
    }

    /** Makes the translated file name this version of the secret. */
    public void storedAs(String version) {
        storedAs(name, version);
    }

    /** Makes the translated file name a secret of another name. */
    public void storedAs(String secret, String version) {
        references.forEach(reference -> reference.text = secret + "@" + version);
    }
}
