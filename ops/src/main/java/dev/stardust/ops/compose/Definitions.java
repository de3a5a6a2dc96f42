package dev.stardust.ops.compose;

/** Reads the keys that the top-level definitions of networks, volumes, secrets and configs share. */
final class Definitions {
    private Definitions() {}

    static boolean isExternal(Value definition) {
        Value external = definition.get("external");
        return external.entries != null || external.flag(false);
    }

    /** Returns the name that the object has outside the project, or null if it belongs to the project. */
    static String ownName(String key, Value definition) {
        Value external = definition.get("external");
        String name = definition
                .get("name")
                .setting(external.entries == null ? null : external.get("name").setting(null));
        return name == null && isExternal(definition) ? key : name;
    }
}
