package dev.stardust.ops.cli.run;

import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.spec.device.DeviceOption;
import java.util.LinkedHashMap;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Spec;

/** Adds one {@code run} option per device kind. Each option has the name of its field in deployment files. */
@Command
final class DeviceOptions {
    private final Map<String, OptionSpec> options = new LinkedHashMap<>();

    @Spec(Spec.Target.MIXEE)
    void addTo(CommandSpec command) {
        DeviceKinds.ALL.forEach(kind -> {
            OptionSpec option = option(kind.option());
            options.put(kind.option().name(), option);
            command.addOption(option);
        });
    }

    private static OptionSpec option(DeviceOption option) {
        OptionSpec.Builder built = OptionSpec.builder("--" + option.name()).description(option.help());
        return option.isFlag()
                ? built.type(boolean.class).arity("0").build()
                : built.type(String.class).paramLabel(option.placeholder()).build();
    }

    /** Returns the options that were given, by field name. */
    Map<String, Object> given() {
        Map<String, Object> given = new LinkedHashMap<>();
        options.forEach((name, option) -> {
            Object value = option.getValue();
            if (value != null && !value.equals(false)) {
                given.put(name, value);
            }
        });
        return given;
    }
}
