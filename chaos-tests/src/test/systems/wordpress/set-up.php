<?php
// Installs WordPress, and prints a password for its REST API.
define('WP_INSTALLING', true);
require __DIR__ . '/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
add_filter('pre_wp_mail', '__return_true');
$admin = wp_install('Blog', 'admin', 'admin@blog.test', false, '', wp_generate_password())['user_id'];
update_option('uploads_use_yearmonth_folders', 0);
echo 'password ', WP_Application_Passwords::create_new_application_password($admin, ['name' => 'test'])[0], "\n";
