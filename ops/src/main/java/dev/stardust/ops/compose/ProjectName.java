package dev.stardust.ops.compose;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;

/** Keeps projects such as {@code my_app} and {@code my-app} apart, whose names give the same deployment. */
public final class ProjectName {
    /** The field of a translated file by which its deployment remembers the project. */
    private static final String FIELD = "x-project";

    private static final Pattern STORED = Pattern.compile("(?m)^" + FIELD + ": [\"']?([a-z0-9_-]+)[\"']?$");

    private ProjectName() {}

    /** Only a name with a separator can be mistaken for another. */
    static void storeIn(Value file, String project) {
        String name = project.toLowerCase(Locale.ROOT);
        if (name.matches("[a-z0-9_-]+") && (name.contains("_") || name.contains("-"))) {
            file.put(FIELD, name);
        }
    }

    /** Refuses a file that would take over the deployment, and so the volumes, of another project. */
    public static void requireSame(String deployment, String current, String wanted) {
        String project = storedIn(wanted).orElse("");
        storedIn(current)
                .filter(other ->
                        !other.equals(project) && other.replace('_', '-').equals(project.replace('_', '-')))
                .ifPresent(other -> {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "cannot deploy the project " + project + ": deployment " + deployment
                                    + " belongs to the project " + other
                                    + ". Choose another name with --name, or take it over with '--name " + deployment
                                    + "'");
                });
    }

    private static Optional<String> storedIn(String file) {
        return STORED.matcher(file).results().findFirst().map(found -> found.group(1));
    }
}
