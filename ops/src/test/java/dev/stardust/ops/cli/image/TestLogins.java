package dev.stardust.ops.cli.image;

import dev.stardust.ops.resource.Images.Login;
import java.util.List;
import java.util.Map;

/** Gives the tests of other packages access to {@link StoredLogins}. */
public final class TestLogins {
    private TestLogins() {}

    public static Login of(Map<String, String> environment, String repository) {
        return new StoredLogins(environment).of(List.of(repository)).get(repository);
    }
}
