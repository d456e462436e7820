<?php
// With an argument, installs WordPress with a gallery as its front page. Without one, prints that.
define('WP_HOME', 'https://${host}/site/wordpress');
define('WP_SITEURL', WP_HOME);
$_SERVER += ['HTTPS' => 'on', 'HTTP_HOST' => '${host}', 'REQUEST_URI' => '/site/wordpress/'];
$_SERVER += ['REQUEST_METHOD' => 'GET'];
if ($argc == 1) {
    define('WP_USE_THEMES', true);
    require 'wordpress/wp-blog-header.php';
    exit;
}
define('WP_INSTALLING', true);
require 'wordpress/wp-load.php';
require 'wordpress/wp-admin/includes/upgrade.php';
wp_install('Pictures', 'admin', 'admin@${host}', true);
$image = fn ($number) => '<!-- wp:image --><figure class="wp-block-image size-large">'
    . "<img src=\"$number.jpg\" width=\"1024\" height=\"768\" alt=\"\"></figure><!-- /wp:image -->";
$gallery = '<!-- wp:gallery --><figure class="wp-block-gallery has-nested-images columns-2">'
    . implode(array_map($image, range(1, ${photos}))) . '</figure><!-- /wp:gallery -->';
$page = ['post_type' => 'page', 'post_status' => 'publish', 'post_title' => 'Gallery'];
update_option('page_on_front', wp_insert_post($page + ['post_content' => $gallery]));
update_option('show_on_front', 'page');
