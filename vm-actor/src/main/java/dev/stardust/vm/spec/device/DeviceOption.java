package dev.stardust.vm.spec.device;

import java.util.regex.Pattern;

/**
 * The deployment file field and the {@code run} option, both of the same name, that enable a device.
 *
 * @param name the field's name
 * @param values the allowed values, or null for a boolean flag
 * @param rule a description of the allowed values, for error messages
 * @param placeholder the value's placeholder in the help
 * @param help the option's help text
 */
public record DeviceOption(String name, Pattern values, String rule, String placeholder, String help) {
    /** Creates a boolean option. */
    static DeviceOption flag(String name, String help) {
        return new DeviceOption(name, null, null, null, help);
    }

    /** Whether it takes no value. */
    public boolean isFlag() {
        return values == null;
    }
}
